EXTRA_DIST += etc/natsd.conf etc/cluster.conf

# An example that explains itself; an existing configuration is never replaced.
install-data-hook:
	$(srcdir)/docs/fit-links $(DESTDIR)$(docdir)
	cd $(DESTDIR)$(mandir)/man8 && rm -f nats-server.8 && $(LN_S) natsd-supervisor.8 nats-server.8
	$(MKDIR_P) $(DESTDIR)$(sysconfdir)
	test -f $(DESTDIR)$(sysconfdir)/natsd.conf || \
	    $(INSTALL_DATA) $(srcdir)/etc/natsd.conf $(DESTDIR)$(sysconfdir)/natsd.conf

# A configuration that somebody has changed is theirs.
uninstall-local:
	rm -f $(DESTDIR)$(mandir)/man8/nats-server.8
	! cmp -s $(srcdir)/etc/natsd.conf $(DESTDIR)$(sysconfdir)/natsd.conf || \
	    rm -f $(DESTDIR)$(sysconfdir)/natsd.conf
