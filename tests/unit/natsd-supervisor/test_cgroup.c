/* The limits of cgroups, read from a made-up hierarchy. */
#include "config.h"

#include <sys/stat.h>

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "natsd-supervisor/children/cgroup.h"
#include "tests/unit/unit.h"

static void
put(const char *path, const char *text)
{
	FILE *f = fopen(path, "w");

	ck_assert(f != NULL && fputs(text, f) >= 0 && fclose(f) == 0);
}

static uint64_t
limit_of(const char *membership)
{
	put("self", membership);
	return (cgroup_memory("self", "."));
}

START_TEST(least_of_the_ancestors)
{
	static const char *const made[] = { "self", "a/b/memory.max", "a/memory.max",
		"memory/memory.limit_in_bytes", "a/b", "a", "memory" };
	char root[] = "/tmp/natsd-cgroup-XXXXXX";

	ck_assert(mkdtemp(root) != NULL && chdir(root) == 0);
	ck_assert(mkdir("a", 0700) == 0 && mkdir("a/b", 0700) == 0 && mkdir("memory", 0700) == 0);
	put("a/memory.max", "2000\n");
	put("a/b/memory.max", "max\n");
	put("memory/memory.limit_in_bytes", "3000\n");
	ck_assert_uint_eq(limit_of("0::/\n"), UINT64_MAX);
	ck_assert_uint_eq(limit_of("0::/a/b\n"), 2000);
	put("a/b/memory.max", "1000\n");
	ck_assert_uint_eq(limit_of("0::/a/b\n"), 1000);
	/* In a container, version 1 names a path of the host and mounts only its end. */
	ck_assert_uint_eq(limit_of("3:cpu:/a\n2:memory:/docker/1234\n"), 3000);
	for (size_t i = 0; i < sizeof(made) / sizeof(made[0]); i++)
		ck_assert_int_eq(remove(made[i]), 0);
	ck_assert_int_eq(rmdir(root), 0);
}
END_TEST

#define CORES 64

static uint64_t
processors_of(const char *membership)
{
	put("self", membership);
	return (cgroup_processors(CORES, cgroup_quota("self", ".")));
}

START_TEST(quota_is_rounded_up)
{
	static const char *const made[] = { "self", "a/cpu.max", "cpu.max", "cpu/cpu.cfs_quota_us",
		"cpu/cpu.cfs_period_us", "a", "cpu" };
	char root[] = "/tmp/natsd-cgroup-XXXXXX";

	ck_assert(mkdtemp(root) != NULL && chdir(root) == 0);
	ck_assert(mkdir("a", 0700) == 0 && mkdir("cpu", 0700) == 0);
	put("a/cpu.max", "max 100000\n");
	ck_assert_uint_eq(processors_of("0::/a\n"), CORES);
	put("cpu.max", "250000 100000\n");
	ck_assert_uint_eq(processors_of("0::/a\n"), 3);
	ck_assert_uint_eq(cgroup_quota("self", "."), 2500);
	put("a/cpu.max", "1000 100000\n");
	ck_assert_uint_eq(processors_of("0::/a\n"), 1);
	put("cpu/cpu.cfs_quota_us", "-1\n");
	put("cpu/cpu.cfs_period_us", "50000\n");
	ck_assert_uint_eq(processors_of("4:cpu,cpuacct:/docker/1234\n"), CORES);
	put("cpu/cpu.cfs_quota_us", "200000\n");
	ck_assert_uint_eq(processors_of("4:cpu,cpuacct:/docker/1234\n"), 4);
	ck_assert_uint_eq(processors_of("5:cpuset:/\n"), CORES);
	for (size_t i = 0; i < sizeof(made) / sizeof(made[0]); i++)
		ck_assert_int_eq(remove(made[i]), 0);
	ck_assert_int_eq(rmdir(root), 0);
}
END_TEST

START_TEST(workers_follow_processors_and_memory)
{
	ck_assert_int_eq(cgroup_workers(1, UINT64_MAX), 1);
	ck_assert_int_eq(cgroup_workers(64, UINT64_MAX), 32);
	ck_assert_int_eq(cgroup_workers(512, UINT64_MAX), 128);
	ck_assert_int_eq(cgroup_workers(64, 128u << 20), 1);
	ck_assert_int_eq(cgroup_workers(64, 1023u << 20), 3);
	ck_assert_int_eq(cgroup_workers(4, 1024u << 20), 2);
}
END_TEST

START_TEST(polling_needs_two_cores_and_a_quota_that_it_cannot_use_up)
{
	ck_assert(!cgroup_can_poll(1, UINT64_MAX, 1, false));
	ck_assert(cgroup_can_poll(2, UINT64_MAX, 8, true));
	ck_assert(cgroup_can_poll(2, 2000, 1, true));
	ck_assert(!cgroup_can_poll(2, 1500, 1, false));
	ck_assert(!cgroup_can_poll(64, 1000, 1, false));
	ck_assert(cgroup_can_poll(64, 2000, 1, false));
	ck_assert(!cgroup_can_poll(64, 8000, 4, true));
	ck_assert(cgroup_can_poll(64, 9000, 4, true));
}
END_TEST

UNIT_MAIN("cgroup", tcase_add_test(tc, workers_follow_processors_and_memory);
    tcase_add_test(tc, polling_needs_two_cores_and_a_quota_that_it_cannot_use_up);
    tcase_add_test(tc, least_of_the_ancestors);
    tcase_add_test(tc, quota_is_rounded_up);)
