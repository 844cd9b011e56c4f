/*
 * The volatile store where there is no memfd: a directory in memory, which nobody leaves behind.
 */
#include "config.h"

#include <fcntl.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "natsd-supervisor/children/volatile.h"
#include "tests/unit/unit.h"

#define NOBODY 65534

/* What processes say to each other about their directories. */
struct said {
	enum volatile_kind kind;
	char path[sizeof(((struct volatile_store *)0)->path)];
};

static void
make(struct volatile_store *v, struct said *said)
{
	int dir, file;

	ck_assert_int_eq(volatile_make_dir(v, NOBODY, NOBODY, NULL), 0);
	said->kind = v->kind;
	memcpy(said->path, v->path, sizeof(said->path));
	if (v->kind != VOLATILE_DIR)
		return;
	/* As a store does. */
	ck_assert_int_eq(mkdirat(v->fd, "natsd", 0700), 0);
	dir = openat(v->fd, "natsd", O_RDONLY | O_DIRECTORY);
	ck_assert_int_eq(mkdirat(dir, "journal", 0700), 0);
	file = openat(dir, "journal/x", O_WRONLY | O_CREAT, 0600);
	ck_assert_int_ge(file, 0);
	close(file);
	close(dir);
}

/* One is killed; what the next one does depends on whether the first still lives. */
static void
generations(struct said *said)
{
	struct volatile_store first, second;
	int status;
	pid_t pid;

	if (geteuid() == 0)
		ck_assert(setregid(NOBODY, NOBODY) == 0 && setreuid(NOBODY, NOBODY) == 0);
	pid = fork();
	if (pid == 0) {
		make(&first, &said[0]);
		(void)raise(SIGKILL);
	}
	ck_assert_int_eq(waitpid(pid, &status, 0), pid);
	ck_assert(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
	if (said[0].kind != VOLATILE_DIR)
		return;
	ck_assert_int_eq(access(said[0].path, F_OK), 0);
	make(&first, &said[1]);
	ck_assert_int_ne(access(said[0].path, F_OK), 0);
	make(&second, &said[2]);
	ck_assert_int_eq(access(said[1].path, F_OK), 0);
	volatile_remove(&second);
	volatile_remove(&first);
	ck_assert_int_ne(access(said[1].path, F_OK), 0);
	ck_assert_int_ne(access(said[2].path, F_OK), 0);
}

START_TEST(nothing_is_left_behind)
{
	struct said *said = mmap(NULL, sizeof(*said) * 3, PROT_READ | PROT_WRITE,
	    MAP_SHARED | MAP_ANONYMOUS, -1, 0);

	ck_assert_ptr_ne(said, MAP_FAILED);
	generations(said);
	munmap(said, sizeof(*said) * 3);
}
END_TEST

UNIT_MAIN("volatile",
    tcase_add_test(tc, nothing_is_left_behind);)
