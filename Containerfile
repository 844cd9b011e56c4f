# See contrib/container.md.
FROM debian:12-slim AS build
COPY . /src
RUN /src/contrib/debian package

# --target root: starts as root, like the official image.
FROM debian:12-slim AS root
COPY --from=build /src/build/package/natsd_*.deb /src/contrib/image/ /tmp/
# The users come first, with fixed numbers, so that a volume fits every later image.
# wget is for the health checks that are written for the official image.
RUN sh /tmp/layout && \
    apt-get update && \
    apt-get install -y --no-install-recommends /tmp/natsd_*.deb ca-certificates wget && \
    rm -r /tmp/* /var/lib/apt/lists/*
WORKDIR /var/lib/natsd
VOLUME /var/lib/natsd
EXPOSE 4222 6222 8222
ENTRYPOINT ["docker-entrypoint.sh"]
CMD ["nats-server", "--config", "/etc/nats/nats-server.conf"]

# The default needs no privilege.
FROM root
USER 4222:4222
