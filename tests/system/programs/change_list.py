#!/usr/bin/env python3
"""A stand-in for OpenBSD's kqueue, to which libevent hands new sockets only when their loop is dispatched."""

import time
from pathlib import Path

from harness import Server, build_dir, main, test, true
from harness.build import need_kill_points, need_no_sanitizer
from harness.wire import QUIET, Client

TICK = 1  # seconds; a socket that nobody watches is noticed about this late


@test(server=False, natsd_only=True)
def new_clients_do_not_wait():
	need_kill_points()
	need_no_sanitizer()
	library = Path(build_dir(), "tests/system/programs/change_list.so")
	true(library.exists(), f"not built: {library}")
	with Server(workers=4, env={"NATSD_FRONT_WRAPPER": f"/usr/bin/env LD_PRELOAD={library}"}) as server:
		clients, waits = [], []
		for _ in range(12):
			began = time.monotonic()
			clients.append(Client(server, QUIET))
			clients[-1].flush()
			waits.append(time.monotonic() - began)
		true(sorted(waits)[6] < TICK / 2, f"most clients waited: {waits}")
		server.wait_log("natsd.gather has no effect with epoll (with changelist)")


main()
