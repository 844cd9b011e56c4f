natsdexec_PROGRAMS += natsd-lookup/natsd-lookup
natsd_lookup_natsd_lookup_SOURCES = natsd-lookup/main.c \
	natsd-lookup/control.h natsd-lookup/control.c \
	natsd-lookup/host_name.h natsd-lookup/host_name.c \
	natsd-lookup/http.h natsd-lookup/http.c \
	natsd-lookup/https.h natsd-lookup/https.c \
	natsd-lookup/jobs.h natsd-lookup/jobs.c \
	natsd-lookup/service.h natsd-lookup/service.c \
	natsd-lookup/sources.h \
	natsd-lookup/system_files.h natsd-lookup/system_files.c
if LINUX
natsd_lookup_natsd_lookup_SOURCES += natsd-lookup/sources_glibc.c
else
natsd_lookup_natsd_lookup_SOURCES += natsd-lookup/sources_none.c
endif
natsd_lookup_natsd_lookup_CFLAGS = $(AM_CFLAGS) $(LIBCURL_CFLAGS)
natsd_lookup_natsd_lookup_LDADD = $(COMMON_LIBS) $(LIBCURL_LIBS) $(LIBSSL_LIBS)
dist_man_MANS += natsd-lookup/natsd-lookup.8
