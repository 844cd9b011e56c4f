/* cores - how many processors this process may run on. */
#ifndef COMMON_CORES_H
#define COMMON_CORES_H

/* cores_usable - at least 1.  Also works inside a sandbox. */
unsigned cores_usable(void);

#endif
