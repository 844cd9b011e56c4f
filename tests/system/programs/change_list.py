#!/usr/bin/env python3
"""A stand-in for OpenBSD's kqueue, to which libevent hands new sockets only when their loop is dispatched."""

import time
from pathlib import Path

from harness import Server, Skip, build_dir, main, read_text, test, true
from harness.wire import QUIET, Client

TICK = 1  # seconds; a socket that nobody watches is noticed about this late


@test(server=False, natsd_only=True)
def new_clients_do_not_wait():
	config = read_text(Path(build_dir(), "config.h"))
	if "define NATSD_KILLPOINTS 1" not in config or "define NATSD_SANITIZED 1" in config:
		raise Skip("needs --enable-killpoints, without sanitizers")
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
