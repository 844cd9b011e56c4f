/*
 * version - the commit from which this program was built.  PACKAGE_VERSION of config.h is the release.
 *
 * The programs that show it link the generated commit.c, which takes the place of the library's version.c.
 * A new commit therefore relinks only them.
 */
#ifndef NATSD_COMMON_BASE_VERSION_H
#define NATSD_COMMON_BASE_VERSION_H

/* Seven hexadecimal digits; empty if the sources were neither a clone nor a release archive. */
extern const char version_commit[];

#endif
