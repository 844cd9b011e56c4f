/* OpenBSD has no openat2. */
