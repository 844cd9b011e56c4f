# See contrib/container.md.
FROM debian:12-slim AS build
COPY . /src
RUN /src/contrib/debian package

FROM debian:12-slim
COPY --from=build /src/build/package/natsd_*.deb /tmp/
# The user has a fixed number, so that a volume fits every later image.
RUN useradd --uid 4222 --user-group --home-dir / --shell /usr/sbin/nologin _natsjs && \
    apt-get update && \
    apt-get install -y --no-install-recommends /tmp/natsd_*.deb ca-certificates && \
    rm -r /tmp/natsd_*.deb /var/lib/apt/lists/*
USER 4222:4222
WORKDIR /var/lib/natsd
VOLUME /var/lib/natsd
EXPOSE 4222 6222 8222
ENTRYPOINT ["natsd-supervisor"]
CMD ["--jetstream", "--store_dir", "/var/lib/natsd", "--http_port", "8222"]
