/*
 * Linux: change of user and root directory as root; then, as anybody, no new privileges, landlock
 * for files and TCP, seccomp-bpf for everything else.
 */
#include "config.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <linux/capability.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <pthread.h>
#include <pwd.h>
#include <sched.h>
#include <seccomp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "common/message/ctl.h"
#include "common/base/log.h"
#include "common/base/mono.h"
#include "common/base/num.h"
#include "common/sandbox/sandbox.h"
#include "common/sandbox/sandbox_calls.h"
#include "common/sandbox/sandbox_table.h"

/* Landlock's interface, declared here: Debian 12's kernel headers are older than the kernels. */
#define LANDLOCK_CREATE_RULESET 444
#define LANDLOCK_ADD_RULE 445
#define LANDLOCK_RESTRICT_SELF 446
#define LANDLOCK_VERSION 1u
#define LANDLOCK_PATH_BENEATH 1

struct landlock_attr {
	uint64_t fs, net, scoped;
};

struct landlock_beneath {
	uint64_t allowed;
	int32_t parent;
} __attribute__((packed));

#define LANDLOCK_FS_ALL 0x1fffULL	    /* version 1: all of files and directories */
#define LANDLOCK_FS_REFER (1ULL << 13)	    /* 2 */
#define LANDLOCK_FS_TRUNCATE (1ULL << 14)   /* 3 */
#define LANDLOCK_NET_ALL 3ULL		    /* 4: bind and connect of TCP */
#define LANDLOCK_NET_CONNECT 2ULL
#define LANDLOCK_FS_IOCTL (1ULL << 15)	    /* 5 */
#define LANDLOCK_SCOPE_ALL 3ULL		    /* 6: abstract sockets, signals */
#define LANDLOCK_FS_EXECUTE 1ULL
#define LANDLOCK_FS_READ_FILE 4ULL

/* Containers often run as root without these. */
static bool
may_change_user_and_root(void)
{
	const uint32_t needed = 1u << CAP_SETUID | 1u << CAP_SETGID | 1u << CAP_SYS_CHROOT;
	struct __user_cap_header_struct head = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct caps[_LINUX_CAPABILITY_U32S_3];

	return (syscall(SYS_capget, &head, caps) != 0 || (caps[0].effective & needed) == needed);
}

bool
sandbox_separates_users(void)
{
	char map[256];
	unsigned long inside, outside, count = 0;
	ssize_t n;
	int fd;

	if (geteuid() != 0 || !may_change_user_and_root())
		return (false);
	if ((fd = open("/proc/self/uid_map", O_RDONLY | O_CLOEXEC)) == -1)
		return (true);
	n = read(fd, map, sizeof(map) - 1);
	close(fd);
	if (n <= 0)
		return (true);
	map[n] = '\0';
	/* A container with a single uid has no other user to change to. */
	if (sscanf(map, "%lu %lu %lu", &inside, &outside, &count) == 3 && count == 1 &&
	    strchr(map, '\n') == map + n - 1)
		return (false);
	return (true);
}

/* ---- user and root directory ---- */

/* An empty directory that nobody can put anything into: installed, or made and removed at once. */
static int
enter_empty(struct err *e)
{
	static const char *const places[] = { "/run", "/tmp", "/dev/shm" };
	char path[64];
	struct stat st;

	if (stat(EMPTYDIR, &st) == 0 && st.st_uid == 0 && (st.st_mode & 022) == 0 &&
	    chdir(EMPTYDIR) == 0)
		return (0);
	for (unsigned i = 0; i < sizeof(places) / sizeof(places[0]); i++) {
		snprintf(path, sizeof(path), "%s/natsd-empty-XXXXXX", places[i]);
		if (mkdtemp(path) == NULL)
			continue;
		if (chdir(path) == 0 && rmdir(path) == 0)
			return (0);
		rmdir(path);
	}
	return (err_set(e, "no empty directory to be confined to: make " EMPTYDIR));
}

static int
change_root(const char *root, struct err *e)
{
	if (root == NULL ? enter_empty(e) != 0 : chdir(root) != 0)
		return (root == NULL ? -1 : err_sys(e, "enter %s", root));
	if (chroot(".") != 0)
		return (err_sys(e, "confine to the root directory"));
	return (0);
}

static int
change_user(const struct passwd *pw, struct err *e)
{
	if (setgroups(1, &pw->pw_gid) != 0)
		return (err_sys(e, "set groups of %s", pw->pw_name));
	if (setresgid(pw->pw_gid, pw->pw_gid, pw->pw_gid) != 0)
		return (err_sys(e, "change group to %s", pw->pw_name));
	if (setresuid(pw->pw_uid, pw->pw_uid, pw->pw_uid) != 0)
		return (err_sys(e, "change user to %s", pw->pw_name));
	return (0);
}

/* The change of user clears the parent-death signal; a parent that died between is seen here. */
static int
renew_death_signal(pid_t parent, struct err *e)
{
	if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0)
		return (err_sys(e, "parent-death signal"));
	if (getppid() != parent)
		return (err_set(e, "the supervisor is gone"));
	return (0);
}

/* An existing directory is used as it is, even if root owns it: then only the capabilities go. */
static int
become_owner(const struct sandbox_request *rq, struct err *e)
{
	struct __user_cap_header_struct head = { .version = _LINUX_CAPABILITY_VERSION_3 };
	struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = { { 0 } };
	char name[] = "the directory's owner";
	struct stat st;

	if (rq->ndirs == 0 || fstat(rq->dirs[0], &st) != 0)
		return (err_set(e, "no directory to be confined to"));
	if (change_root(".", e) != 0 || change_user(
	    &(struct passwd){ .pw_name = name, .pw_uid = st.st_uid, .pw_gid = st.st_gid }, e) != 0)
		return (-1);
	return (syscall(SYS_capset, &head, none) != 0 ? err_sys(e, "drop capabilities") : 0);
}

static int
drop_root(const struct sandbox_row *row, const struct sandbox_request *rq, struct err *e)
{
	pid_t parent = getppid();
	const struct passwd *pw;

	if (row->role == ROLE_KEEPER && rq->ndirs > 0)
		return (become_owner(rq, e) != 0 ? -1 : renew_death_signal(parent, e));
	if ((pw = sandbox_row_user(row)) == NULL)
		return (err_set(e, "no user %s", row->user));
	if (row->files != SANDBOX_FILES_LISTED && change_root(sandbox_root(rq), e) != 0)
		return (-1);
	if (change_user(pw, e) != 0)
		return (-1);
	return (renew_death_signal(parent, e));
}

/* ---- landlock ---- */

static int
landlock_version(void)
{
	return ((int)syscall(LANDLOCK_CREATE_RULESET, NULL, 0, LANDLOCK_VERSION));
}

static struct landlock_attr
landlock_handled(int version)
{
	struct landlock_attr a = { .fs = LANDLOCK_FS_ALL };

	if (version >= 2)
		a.fs |= LANDLOCK_FS_REFER;
	if (version >= 3)
		a.fs |= LANDLOCK_FS_TRUNCATE;
	if (version >= 4)
		a.net = LANDLOCK_NET_ALL;
	if (version >= 5)
		a.fs |= LANDLOCK_FS_IOCTL;
	if (version >= 6)
		a.scoped = LANDLOCK_SCOPE_ALL;
	return (a);
}

static int
landlock_allow_dirs(int set, uint64_t fs, const struct sandbox_request *rq, struct err *e)
{
	for (unsigned i = 0; i < rq->ndirs; i++) {
		struct landlock_beneath b = { .allowed = fs & ~LANDLOCK_FS_EXECUTE,
			.parent = rq->dirs[i] };
		struct stat st;

		if (fstat(rq->dirs[i], &st) != 0 || !S_ISDIR(st.st_mode))
			continue; /* a single file on memory needs no rule: it is open already */
		if (syscall(LANDLOCK_ADD_RULE, set, LANDLOCK_PATH_BENEATH, &b, 0) != 0)
			return (err_sys(e, "landlock: allow a directory"));
	}
	return (0);
}

static int
landlock_allow_reading(int set, const char *const *paths, struct err *e)
{
	for (; paths != NULL && *paths != NULL; paths++) {
		struct landlock_beneath b = { .allowed = LANDLOCK_FS_READ_FILE,
			.parent = open(*paths, O_PATH | O_CLOEXEC) };
		struct stat st;
		int rc = 0;

		if (b.parent == -1)
			continue;
		if (fstat(b.parent, &st) == 0 && S_ISREG(st.st_mode) &&
		    syscall(LANDLOCK_ADD_RULE, set, LANDLOCK_PATH_BENEATH, &b, 0) != 0)
			rc = err_sys(e, "landlock: allow %s", *paths);
		close(b.parent);
		if (rc != 0)
			return (-1);
	}
	return (0);
}

static int
landlock_enter(const struct sandbox_row *row, const struct sandbox_request *rq, struct err *e)
{
	int version = landlock_version(), set, rc = -1;
	struct landlock_attr a;
	size_t size;

	if (version < 1)
		return (0); /* a kernel without it; sandbox_missing says so */
	a = landlock_handled(version);
	if (rq->connects)
		a.net &= ~LANDLOCK_NET_CONNECT;
	size = version >= 6 ? sizeof(a) : version >= 4 ? 2 * sizeof(uint64_t) : sizeof(uint64_t);
	if ((set = (int)syscall(LANDLOCK_CREATE_RULESET, &a, size, 0)) == -1)
		return (err_sys(e, "landlock: rules"));
	if (row->files == SANDBOX_FILES_BELOW && landlock_allow_dirs(set, a.fs, rq, e) != 0)
		goto out;
	if (row->files == SANDBOX_FILES_LISTED && landlock_allow_reading(set, rq->readable, e) != 0)
		goto out;
	if (syscall(LANDLOCK_RESTRICT_SELF, set, 0) != 0) {
		err_sys(e, "landlock: enter");
		goto out;
	}
	rc = 0;
out:
	close(set);
	return (rc);
}

/* ---- seccomp ---- */

static int log_fd_of_trap = -1;

/*
 * A fatal call was tried: say which, then die of the signal as if there were no handler, so that the
 * supervisor sees SIGSYS.  Async-signal-safe: one send, no formatting functions.
 */
static void
on_sigsys(int sig, siginfo_t *info, void *context)
{
	static const char text[] = "sandbox: forbidden system call ";
	uint8_t record[LOG_RECORD_HEAD + sizeof(text) + 20] = { LOG_LVL_FATAL };
	size_t n = LOG_RECORD_HEAD;
	struct wall now = wall_now();
	sigset_t just;

	(void)context;
	memcpy(record + 8, &now.ns, sizeof(now.ns));
	memcpy(record + n, text, sizeof(text) - 1);
	n += sizeof(text) - 1;
	n += num_put_u64((char *)record + n, (uint64_t)(unsigned)info->si_syscall);
	if (write(log_fd_of_trap, record, n) < 0)
		n = 0; /* nobody left to tell */
	signal(sig, SIG_DFL);
	sigemptyset(&just);
	sigaddset(&just, sig);
	pthread_sigmask(SIG_UNBLOCK, &just, NULL); /* it is blocked inside its handler */
	raise(sig);
	_exit(128 + sig);
}

static int
trap_install(struct err *e)
{
	struct sigaction sa = { .sa_sigaction = on_sigsys, .sa_flags = SA_SIGINFO };

	log_fd_of_trap = CTL_LOG_FD;
	if (sigaction(SIGSYS, &sa, NULL) != 0)
		return (err_sys(e, "handler of forbidden calls"));
	return (0);
}

static int
allow_list(scmp_filter_ctx f, const int *calls, uint32_t action)
{
	for (; *calls != -1; calls++) {
		int rc = seccomp_rule_add(f, action, *calls, 0);

		if (rc != 0 && rc != -EEXIST && rc != -EDOM)
			return (rc);
	}
	return (0);
}

/* Calls that are allowed for some values of their arguments only. */
static int
allow_narrow(scmp_filter_ctx f)
{
	const struct {
		int call;
		struct scmp_arg_cmp cmp;
	} narrow[] = {
		{ SCMP_SYS(mmap), SCMP_A2(SCMP_CMP_MASKED_EQ, PROT_EXEC, 0) },
		{ SCMP_SYS(mprotect), SCMP_A2(SCMP_CMP_MASKED_EQ, PROT_EXEC, 0) },
		{ SCMP_SYS(clone), SCMP_A0(SCMP_CMP_MASKED_EQ, CLONE_THREAD, CLONE_THREAD) },
		{ SCMP_SYS(prctl), SCMP_A0(SCMP_CMP_EQ, PR_SET_NAME, 0) },
		{ SCMP_SYS(prlimit64), SCMP_A2(SCMP_CMP_EQ, 0, 0) }, /* asking only */
		{ SCMP_SYS(tgkill), SCMP_A0(SCMP_CMP_EQ, (scmp_datum_t)getpid(), 0) },
		{ SCMP_SYS(tkill), SCMP_A0(SCMP_CMP_EQ, (scmp_datum_t)getpid(), 0) },
	};

	for (unsigned i = 0; i < sizeof(narrow) / sizeof(narrow[0]); i++) {
		int rc = seccomp_rule_add_array(f, SCMP_ACT_ALLOW, narrow[i].call, 1, &narrow[i].cmp);

		if (rc != 0)
			return (rc);
	}
	/* Its flags cannot be looked at: libc then falls back to clone, whose can. */
	return (seccomp_rule_add(f, SCMP_ACT_ERRNO(ENOSYS), SCMP_SYS(clone3), 0));
}

static int
allow_ip_sockets(scmp_filter_ctx f, scmp_datum_t protocol)
{
	static const scmp_datum_t families[] = { AF_INET, AF_INET6 };
	int rc = 0;

	for (unsigned i = 0; i < 2 && rc == 0; i++)
		rc = seccomp_rule_add(f, SCMP_ACT_ALLOW, SCMP_SYS(socket), 2,
		    SCMP_A0(SCMP_CMP_EQ, families[i], 0), SCMP_A2(SCMP_CMP_EQ, protocol, 0));
	return (rc);
}

static int
allow_connecting(scmp_filter_ctx f)
{
	int rc = seccomp_rule_add(f, SCMP_ACT_ALLOW, SCMP_SYS(connect), 0);

	return (rc != 0 ? rc : allow_ip_sockets(f, IPPROTO_IP));
}

/* libcurl wakes itself through a socket pair.  A pair for datagrams could reach other sockets.
 * SIOCGIFINDEX finds the interface in "fe80::1%eth0". */
static int
allow_client(scmp_filter_ctx f)
{
	const scmp_datum_t type = ~(scmp_datum_t)(SOCK_CLOEXEC | SOCK_NONBLOCK);
	int rc;

	if ((rc = allow_list(f, sandbox_calls_client, SCMP_ACT_ALLOW)) != 0 ||
	    (rc = allow_ip_sockets(f, IPPROTO_TCP)) != 0 ||
	    (rc = seccomp_rule_add(f, SCMP_ACT_ALLOW, SCMP_SYS(ioctl), 1,
		SCMP_A1(SCMP_CMP_EQ, FIONREAD, 0))) != 0 ||
	    (rc = seccomp_rule_add(f, SCMP_ACT_ALLOW, SCMP_SYS(ioctl), 1,
		SCMP_A1(SCMP_CMP_EQ, SIOCGIFINDEX, 0))) != 0)
		return (rc);
	return (seccomp_rule_add(f, SCMP_ACT_ALLOW, SCMP_SYS(socketpair), 2,
	    SCMP_A0(SCMP_CMP_EQ, AF_UNIX, 0), SCMP_A1(SCMP_CMP_MASKED_EQ, type, SOCK_STREAM)));
}

static int
allow_reading(scmp_filter_ctx f)
{
	return (seccomp_rule_add(f, SCMP_ACT_ALLOW, SCMP_SYS(openat), 1,
	    SCMP_A2(SCMP_CMP_MASKED_EQ, O_ACCMODE | O_CREAT | O_TRUNC, O_RDONLY)));
}

static int
filter_fill(scmp_filter_ctx f, const struct sandbox_row *row, bool probes)
{
	int rc;

	if ((rc = allow_list(f, sandbox_calls_all, SCMP_ACT_ALLOW)) != 0 ||
	    (rc = allow_narrow(f)) != 0 ||
	    (rc = allow_list(f, sandbox_calls_build, SCMP_ACT_ALLOW)) != 0)
		return (rc);
	if (row->net == SANDBOX_NET_ACCEPTED &&
	    (rc = allow_list(f, sandbox_calls_front, SCMP_ACT_ALLOW)) != 0)
		return (rc);
	if (row->files == SANDBOX_FILES_BELOW &&
	    (rc = allow_list(f, sandbox_calls_files, SCMP_ACT_ALLOW)) != 0)
		return (rc);
	if (row->net == SANDBOX_NET_CLIENT && (rc = allow_client(f)) != 0)
		return (rc);
	if (row->files == SANDBOX_FILES_LISTED && (rc = allow_reading(f)) != 0)
		return (rc);
	/* A probe wants an answer, not a death: what is fatal is then refused like the rest. */
	return (allow_list(f, sandbox_calls_fatal, probes ? SCMP_ACT_ERRNO(EACCES) : SCMP_ACT_TRAP));
}

static int
seccomp_enter(const struct sandbox_row *row, const struct sandbox_request *rq, struct err *e)
{
	scmp_filter_ctx f = seccomp_init(SCMP_ACT_ERRNO(EPERM));
	int rc;

	if (f == NULL)
		return (err_set(e, "system-call filter: no memory"));
	/* Threads that a sanitizer's runtime has made by now are confined with us. */
	if ((rc = seccomp_attr_set(f, SCMP_FLTATR_CTL_TSYNC, 1)) == 0 &&
	    (rc = filter_fill(f, row, rq->allow_probe)) == 0 &&
	    (!rq->connects || (rc = allow_connecting(f)) == 0))
		rc = seccomp_load(f);
	seccomp_release(f);
	if (rc != 0) {
		errno = -rc;
		return (err_sys(e, "system-call filter"));
	}
	return (0);
}

/* ---- all of it ---- */

static int
no_new_rights(struct err *e)
{
	if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
		return (err_sys(e, "no new privileges"));
	if (prctl(PR_SET_DUMPABLE, 0, 0, 0, 0) != 0)
		return (err_sys(e, "close to other processes"));
	return (0);
}

int
sandbox_enter(const struct sandbox_request *rq, struct err *e)
{
	const struct sandbox_row *row = sandbox_row(rq->role);

	if (row == NULL)
		return (err_set(e, "no sandbox for the %s", role_name(rq->role)));
	if (sandbox_has_directory(rq) && fchdir(rq->dirs[0]) != 0)
		return (err_sys(e, "sandbox: enter the store"));
	if (sandbox_separates_users() && drop_root(row, rq, e) != 0)
		return (err_wrap(e, "sandbox"));
	if (trap_install(e) != 0 || no_new_rights(e) != 0 || landlock_enter(row, rq, e) != 0 ||
	    seccomp_enter(row, rq, e) != 0)
		return (err_wrap(e, "sandbox"));
	return (0);
}

const char *
sandbox_missing(void)
{
	if (landlock_version() >= 1)
		return (NULL);
	if (sandbox_separates_users())
		return ("this kernel offers no Landlock; chroot and separate users still confine files, except for natsd-lookup");
	return ("this kernel offers no Landlock, so a program that uses files can reach all files "
	    "of its user");
}
