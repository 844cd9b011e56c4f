/*
 * pledge(2) by seccomp.  The tables follow pledge_syscalls, pledge_socket, pledge_sockopt and pledge_ioctl in
 * sys/kern/kern_pledge.c, with the calls by which Linux and glibc do the same.  As in pledge_fail, any other call
 * kills the process or, with the promise "error", fails with ENOSYS.  That includes all that OpenBSD lacks.
 */
#include "config.h"

#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/syscall.h>

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sched.h>
#include <seccomp.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/str.h"
#include "tests/support/openbsd/stand_ins.h"

enum { STDIO = 1, RPATH = 2, WPATH = 4, CPATH = 8, FATTR = 16, FLOCK = 32, INET = 64, UNIX = 128, DNS = 256,
	RECVFD = 512, SENDFD = 1024, ERROR = 2048 };
static const char *const names[] = { "stdio", "rpath", "wpath", "cpath", "fattr", "flock", "inet", "unix", "dns",
	"recvfd", "sendfd", "error" };

static const struct {
	unsigned promises; /* any of them */
	const char *calls;
} plain[] = {
	{ STDIO, "exit exit_group getuid geteuid getgid getegid getpid gettid getppid getrusage gettimeofday clock_gettime "
	    "clock_getres uname sysinfo sched_getaffinity getrandom madvise munmap mremap msync brk umask read readv pread64 "
	    "preadv write writev pwrite64 pwritev recvmsg recvfrom sendmsg ftruncate lseek nanosleep clock_nanosleep "
	    "restart_syscall sigaltstack rt_sigprocmask rt_sigaction rt_sigreturn rt_sigpending rt_sigtimedwait poll ppoll "
	    "select pselect6 epoll_create1 epoll_ctl epoll_wait epoll_pwait timerfd_create timerfd_settime fstat fsync "
	    "fdatasync fcntl close dup dup2 dup3 shutdown fchdir pipe2 socketpair wait4 sched_yield futex set_robust_list rseq" },
	{ RPATH, "chdir getdents64 statfs fstatfs" },
	{ RPATH | WPATH, "newfstatat faccessat faccessat2 readlinkat getcwd" },
	{ CPATH, "openat rename renameat renameat2 rmdir linkat symlinkat unlink unlinkat mkdir mkdirat" },
	{ FATTR, "utimensat chmod fchmod fchmodat" },
	{ FLOCK, "flock" },
	{ INET | UNIX | DNS, "connect bind getsockname sendto" },
	{ INET | UNIX, "listen accept accept4 getpeername" },
	{ DNS, "sendmmsg" },
};

#define IS(arg, value) { arg, SCMP_CMP_EQ, value, 0 }
#define HAS(arg, mask, value) { arg, SCMP_CMP_MASKED_EQ, mask, value }

static const struct { /* NOLINT(clang-analyzer-optin.performance.Padding): this order reads best */
	unsigned promises;
	const char *calls;
	unsigned count;
	struct scmp_arg_cmp arguments[2];
} narrow[] = {
	{ STDIO, "mmap mprotect", 1, { HAS(2, PROT_EXEC, 0) } },
	{ STDIO, "clone", 1, { HAS(0, CLONE_THREAD, CLONE_THREAD) } },
	{ STDIO, "prctl", 1, { IS(0, PR_SET_NAME) } },
	{ STDIO, "prlimit64", 1, { IS(2, 0) } },
	{ STDIO, "newfstatat", 1, { IS(3, AT_EMPTY_PATH) } },
	{ STDIO, "sendto", 1, { IS(4, 0) } },
	{ STDIO, "ioctl", 1, { IS(1, FIONREAD) } },
	{ STDIO, "ioctl", 1, { IS(1, FIONBIO) } },
	{ SENDFD, "ioctl", 1, { IS(1, TIOCOUTQ) } }, /* only for rights.c */
	{ STDIO, "getsockopt setsockopt", 2, { IS(1, SOL_SOCKET), IS(2, SO_ERROR) } },
	{ STDIO, "getsockopt setsockopt", 2, { IS(1, SOL_SOCKET), IS(2, SO_RCVBUF) } },
	{ STDIO, "getsockopt setsockopt", 2, { IS(1, IPPROTO_TCP), IS(2, TCP_NODELAY) } },
	{ RPATH, "openat", 1, { HAS(2, O_ACCMODE | O_CREAT | O_TRUNC, O_RDONLY) } },
	{ WPATH, "openat", 1, { HAS(2, O_CREAT, 0) } },
	{ INET | UNIX, "getsockopt setsockopt", 1, { IS(1, SOL_SOCKET) } },
	{ INET | DNS, "socket", 1, { IS(0, AF_INET) } },
	{ INET | DNS, "socket", 1, { IS(0, AF_INET6) } },
	{ STDIO, "ioctl", 1, { IS(1, SIOCGIFINDEX) } }, /* if_nametoindex; pledge_sysctl allows NET_RT_IFNAMES */
	{ UNIX, "socket", 1, { IS(0, AF_UNIX) } },
	{ DNS, "setsockopt", 2, { IS(1, IPPROTO_IP), IS(2, IP_RECVERR) } }, /* glibc's resolver insists on these two */
	{ DNS, "setsockopt", 2, { IS(1, IPPROTO_IPV6), IS(2, IPV6_RECVERR) } },
};

static unsigned pledged; /* 0: not yet */

static int
allow(scmp_filter_ctx filter, const char *calls, unsigned count, const struct scmp_arg_cmp *arguments)
{
	int rc = 0;

	for (struct str rest = str_of(calls); rest.n > 0 && rc == 0;) {
		struct str call = str_cut(&rest, ' ');
		char name[32] = "";

		memcpy(name, call.p, call.n);
		rc = seccomp_rule_add_array(filter, SCMP_ACT_ALLOW, seccomp_syscall_resolve_name(name), count, arguments);
	}
	return (rc);
}

static int
fill(scmp_filter_ctx filter, unsigned promises)
{
	int rc = allow(filter, "kill tgkill", 1, &SCMP_A0(SCMP_CMP_EQ, (scmp_datum_t)getpid(), 0));

	if (rc == 0 && (promises & ERROR) == 0) /* glibc then makes its threads with clone */
		rc = seccomp_rule_add(filter, SCMP_ACT_ERRNO(ENOSYS), SCMP_SYS(clone3), 0);
	for (size_t i = 0; i < sizeof(plain) / sizeof(plain[0]) && rc == 0; i++)
		if ((plain[i].promises & promises) != 0)
			rc = allow(filter, plain[i].calls, 0, NULL);
	for (size_t i = 0; i < sizeof(narrow) / sizeof(narrow[0]) && rc == 0; i++)
		if ((narrow[i].promises & promises) != 0)
			rc = allow(filter, narrow[i].calls, narrow[i].count, narrow[i].arguments);
	return (rc);
}

/* 0: a promise is unknown. */
static unsigned
parse(const char *text)
{
	unsigned promises = 0;

	for (struct str rest = str_of(text); rest.n > 0;) {
		struct str word = str_cut(&rest, ' ');
		size_t i = 0;

		while (!str_eq(word, str_of(names[i])))
			if (++i == sizeof(names) / sizeof(names[0]))
				return (0);
		promises |= 1u << i;
	}
	return (promises);
}

int
pledge(const char *promises, const char *execpromises)
{
	unsigned wanted = parse(promises);
	scmp_filter_ctx filter = seccomp_init((wanted & ERROR) != 0 ? SCMP_ACT_ERRNO(ENOSYS) : SCMP_ACT_KILL_PROCESS);
	int rc = wanted == 0 || execpromises != NULL || filter == NULL ? -EINVAL : seccomp_attr_set(filter, SCMP_FLTATR_CTL_TSYNC, 1);

	if (rc == 0 && (rc = fill(filter, wanted)) == 0 && (rc = seccomp_load(filter)) == 0)
		pledged = wanted;
	seccomp_release(filter);
	errno = -rc;
	return (rc == 0 ? 0 : -1);
}

/* pledge_sendfd.  A filter cannot look into the message. */
ssize_t
sendmsg(int fd, const struct msghdr *message, int flags)
{
	if (pledged == 0 || (pledged & SENDFD) != 0 || message->msg_controllen == 0)
		return (openbsd_send_rights(fd, message, flags));
	if ((pledged & ERROR) == 0)
		abort();
	errno = ENOSYS;
	return (-1);
}
