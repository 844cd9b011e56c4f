# natsd-store: inspects a store, and imports that of a nats-server
dist_man_MANS += natsd-js/tool/natsd-store.8
sbin_PROGRAMS += natsd-js/store/natsd-store
natsd_js_store_natsd_store_SOURCES = natsd-js/tool/natsd-store.c natsd-js/tool/import_store.h \
	natsd-js/tool/import_store.c natsd-js/tool/import_files.c natsd-js/tool/import_stream.c \
	natsd-js/tool/import_command.c natsd-js/tool/import_origin.c natsd-js/tool/remove_source.c
if HAVE_KINFO
natsd_js_store_natsd_store_SOURCES += natsd-js/tool/import_unused_openbsd.c
else
natsd_js_store_natsd_store_SOURCES += natsd-js/tool/import_unused_linux.c
endif
nodist_natsd_js_store_natsd_store_SOURCES = commit.c
natsd_js_store_natsd_store_LDADD = $(JETSTREAM_LIBS) $(COMMON_LIBS)
