EXTRA_DIST += contrib/debian contrib/deb contrib/natsd.service.in contrib/natsd.rc \
	contrib/archive contrib/openbsd contrib/natsd.login \
	contrib/container.md contrib/image Containerfile .dockerignore .ci/full .ci/run .ci/steps .clang-format

bashcompletiondir = $(datadir)/bash-completion/completions
dist_bashcompletion_DATA = contrib/completion/natsd-supervisor contrib/completion/nats-server \
	contrib/completion/natsd-store
zshcompletiondir = $(datadir)/zsh/site-functions
dist_zshcompletion_DATA = contrib/completion/_natsd-supervisor contrib/completion/_natsd-store

dist_pkgdata_DATA = contrib/natsd.rules.yml

if LINUX
unitdir = $(prefix)/lib/systemd/system
nodist_unit_DATA = contrib/natsd.service
# The natsd.service in this folder has the drop-in built in, and resolves relative paths from /.
contribdir = $(datadir)/natsd
dist_contrib_DATA = contrib/natsd.sysusers contrib/natsd.tmpfiles contrib/separate-users.conf
nodist_contrib_DATA = contrib/separate-users/natsd.service
endif

CLEANFILES += contrib/natsd.service contrib/separate-users/natsd.service
contrib/natsd.service: $(srcdir)/contrib/natsd.service.in
	$(MKDIR_P) contrib
	sed -e 's|[@]sbindir@|$(sbindir)|g' -e 's|[@]sysconfdir@|$(sysconfdir)|g' \
	    $(srcdir)/contrib/natsd.service.in > $@
contrib/separate-users/natsd.service: contrib/natsd.service $(srcdir)/contrib/separate-users.conf
	$(MKDIR_P) contrib/separate-users
	cat contrib/natsd.service $(srcdir)/contrib/separate-users.conf | \
	    grep -v ^WorkingDirectory= > $@
