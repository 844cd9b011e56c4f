/*
 * The calls with which LMDB locks an index on OpenBSD, made inside the sandbox of natsd-js.  glibc's
 * named semaphores are files too, so they would fail there in the same way.
 */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <semaphore.h>
#include <stdio.h>
#include <unistd.h>

#include "common/base/leaks.h"
#include "common/sandbox/sandbox.h"
#include "tests/unit/unit.h"

static sem_t *
open_like_lmdb(char kind)
{
	char name[32];
	sem_t *sem;

	snprintf(name, sizeof(name), "/natsd-test-%c%d", kind, (int)getpid());
	(void)sem_unlink(name);
	sem = sem_open(name, O_CREAT | O_EXCL, 0600, 1);
	ck_assert_msg(sem != SEM_FAILED, "sem_open: errno %d", errno);
	ck_assert_int_eq(sem_unlink(name), 0);
	return (sem);
}

START_TEST(locks_work_inside_the_sandbox)
{
	sem_t *readers, *writer;
	struct err e;

	if (sandbox_users_exist(NULL) != 0) /* root without natsd's users cannot enter it */
		ck_assert_int_eq(setuid(65534), 0);
	ck_assert_msg(sandbox_enter(&(struct sandbox_request){ .role = ROLE_JS }, &e) == 0, "%s", e.text);
	leaks_search(NULL); /* links the hook that spares a confined process the search at its exit */
	readers = open_like_lmdb('r');
	writer = open_like_lmdb('w');
	ck_assert_int_eq(sem_wait(writer), 0);
	ck_assert_int_eq(sem_trywait(writer), -1);
	ck_assert_int_eq(sem_trywait(readers), 0);
	ck_assert_int_eq(sem_post(writer), 0);
	ck_assert_int_eq(sem_trywait(writer), 0);
	ck_assert(sem_close(readers) == 0 && sem_close(writer) == 0);
}
END_TEST

UNIT_MAIN("semaphores on OpenBSD", tcase_add_test(tc, locks_work_inside_the_sandbox);)
