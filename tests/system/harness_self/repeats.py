#!/usr/bin/env python3
"""The runner repeats only a time-out beside a pause of the machine, and says so."""

import os
import re
import subprocess
import sys
from pathlib import Path

from harness import equal, main, seconds, test

case = test(server=False)
# (passed, runs, announced repeats)
PASSES, FAILS_AT_ONCE, PASSES_REPEATED, FAILS_REPEATED = (True, 1, 0), (False, 1, 0), (True, 2, 1), (False, 3, 2)


def expect(cases, **env):
	"""Runs made_up.py with these cases, and compares their outcomes."""
	env = os.environ | {"MADE_UP": " ".join(text for text, _ in cases), "NATSD_FAULT_MINUTES": ""} | env
	done = subprocess.run([sys.executable, Path(__file__).with_name("made_up.py")], env=env, capture_output=True,
	                      text=True, check=False, timeout=seconds(60))
	found = [(bool(re.search(rf"(?m)^ok \d+ - case{n} ", done.stdout)), done.stdout.count(f"# RUNS case{n}\n"),
	          done.stdout.count(f"# REPEATED: case{n},")) for n in range(len(cases))]
	wanted = [outcome for _, outcome in cases]
	equal((found, done.returncode), (wanted, int(not all(passed for passed, _, _ in wanted))), done.stdout + done.stderr)


@case
def a_wrong_value_is_final():
	expect([(f"case:pause,{step}", FAILS_AT_ONCE)
	        for step in ("wrong", "stays_wrong", "stays_false", "wrong_while_waiting", "wrong_then_late")])


@case
def a_pause_extends_the_wait_for_a_value():
	expect([("case:right_after_a_pause", PASSES)])


@case
def a_wrong_value_is_final_in_a_thread():
	expect([("case:wrong_in_a_thread", FAILS_AT_ONCE), ("case:pause,wrong_in_a_thread,late", FAILS_AT_ONCE), ("case:none", PASSES)])


@case
def a_time_out_is_repeated_only_beside_a_pause():
	expect([("case:pause,late", PASSES_REPEATED), ("case:late", FAILS_AT_ONCE), ("case:always,pause,late", FAILS_REPEATED)])


@case
def a_wrong_value_is_final_in_a_scenario():
	expect([("scenario:pause,wrong", FAILS_AT_ONCE), ("scenario:wrong", FAILS_AT_ONCE), ("scenario:none", PASSES),
	        ("scenario:wrong_then_late", FAILS_AT_ONCE)])


@case
def scenarios_are_repeated_after_a_time_out_beside_a_pause():
	expect([("scenario:pause,late", PASSES_REPEATED), ("scenario:late", PASSES_REPEATED), ("scenario:wrong", FAILS_AT_ONCE),
	        ("scenario:none", PASSES)])


@case
def scenarios_are_not_repeated_without_a_pause():
	expect([("scenario:late", FAILS_AT_ONCE), ("scenario:late", FAILS_AT_ONCE)])


@case
def a_slow_shutdown_hides_no_wrong_value_of_a_scenario():
	expect([("scenario:pause,wrong", FAILS_AT_ONCE), ("scenario:wrong", FAILS_AT_ONCE)], SLOW_SHUTDOWN="1")
	expect([("scenario:pause", PASSES_REPEATED), ("scenario:wrong", FAILS_AT_ONCE)], SLOW_SHUTDOWN="1")


main()
