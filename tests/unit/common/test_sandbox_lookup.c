/* What natsd-lookup's sandbox allows and refuses.  Each case confines the process that check forks. */
#include "config.h"

#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>

#include <check.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/leaks.h"
#include "common/sandbox/sandbox.h"

#define LANDLOCK_CREATE_RULESET 444

static char folder[] = "/tmp/natsd-test-lookup-XXXXXX";
static bool has_landlock;

static void
confine(void)
{
	static const char *const readable[] = { "listed", "missing", NULL };
	struct err e;

	ck_assert_msg(sandbox_enter(&(struct sandbox_request){ .role = ROLE_LOOKUP, .connects = true,
	    .readable = readable }, &e) == 0, "%s", e.text);
	leaks_search(NULL); /* links the hook that spares a confined process the search at its exit */
}

/*
 * check would go on to report the case's duration.  Where timer_create(2) is forbidden, it takes the end from the
 * wall clock, and fails if the overflowing difference is negative.  That depends on the machine's boot time.
 */
static void
end_case(void)
{
	_exit(EXIT_SUCCESS);
}

static void
refused(int result)
{
	int error = errno;

	ck_assert_int_eq(result, -1);
	ck_assert(error == EPERM || error == EACCES);
}

START_TEST(reads_only_the_listed_files)
{
	confine();
	ck_assert_int_ge(open("listed", O_RDONLY), 0);
	refused(open("listed", O_WRONLY));
	refused(open("listed", O_RDONLY | O_TRUNC));
	refused(open("new", O_RDONLY | O_CREAT, 0600));
	refused(unlink("other"));
	if (has_landlock)
		refused(open("other", O_RDONLY));
}
END_TEST

START_TEST(connects_but_does_not_listen)
{
	struct sockaddr_in at = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	int listener = socket(AF_INET, SOCK_STREAM, 0), fd, pair[2];
	socklen_t n = sizeof(at);

	ck_assert(bind(listener, (struct sockaddr *)&at, n) == 0 && listen(listener, 1) == 0 &&
	    getsockname(listener, (struct sockaddr *)&at, &n) == 0);
	confine();
	ck_assert_int_eq(connect(socket(AF_INET, SOCK_STREAM, IPPROTO_TCP), (struct sockaddr *)&at, n), 0);
	refused(accept(listener, NULL, NULL));
	ck_assert_int_ge(fd = socket(AF_INET, SOCK_STREAM, 0), 0);
	at.sin_port = 0;
	refused(bind(fd, (struct sockaddr *)&at, n));
	refused(listen(fd, 1));
	refused(socket(AF_UNIX, SOCK_STREAM, 0));
	refused(socketpair(AF_UNIX, SOCK_DGRAM, 0, pair));
}
END_TEST

START_TEST(leaves_root)
{
	bool changes = sandbox_separates_users();
	uid_t before = geteuid();

	confine();
	ck_assert_int_eq(geteuid() != before, changes);
}
END_TEST

int
main(void)
{
	Suite *suite = suite_create("sandbox of natsd-lookup");
	TCase *tc = tcase_create("sandbox");
	SRunner *runner = srunner_create(suite);
	int failed;

	has_landlock = syscall(LANDLOCK_CREATE_RULESET, NULL, 0, 1) >= 1;
	umask(0); /* only the sandbox protects these files */
	if (mkdtemp(folder) == NULL || chmod(folder, 0777) != 0 || chdir(folder) != 0 ||
	    close(creat("listed", 0666)) != 0 || close(creat("other", 0666)) != 0)
		return (EXIT_FAILURE);
	suite_add_tcase(suite, tc);
	tcase_add_checked_fixture(tc, NULL, end_case);
	tcase_add_test(tc, reads_only_the_listed_files);
	tcase_add_test(tc, connects_but_does_not_listen);
	tcase_add_test(tc, leaves_root);
	srunner_set_fork_status(runner, CK_FORK);
	srunner_run_all(runner, CK_ENV);
	failed = srunner_ntests_failed(runner);
	srunner_free(runner);
	unlink("listed");
	unlink("other");
	rmdir(folder);
	return (failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE);
}
