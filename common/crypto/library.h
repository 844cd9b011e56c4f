/*
 * library - how every program starts OpenSSL.
 *
 * openssl.cnf is never read: it can name modules, which no sandbox lets a program load, and the programs must
 * agree on the algorithms that exist.  Nothing is cleaned up at exit, when other threads may still use the library.
 */
#ifndef COMMON_CRYPTO_LIBRARY_H
#define COMMON_CRYPTO_LIBRARY_H

/* crypto_begin - before any other call of OpenSSL, except CRYPTO_set_mem_functions.  A failure is fatal. */
void crypto_begin(void);

#endif
