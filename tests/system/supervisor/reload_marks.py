#!/usr/bin/env python3
"""natsd.conf(5) marks exactly those options with "Reload" that a reload may change.

The column `reload` of option_list.h decides.  Where it says RULE, the supervisor is asked with --test_reload.
"""

import re
import subprocess
import tempfile
from pathlib import Path

from harness import SOURCE, equal, main, seconds, server_binary, test, true
from harness.option_samples import OWN_VALUES, VALUES, configuration, needs_of, rows


def marked_keys():
	"""Consecutive .It lines share the text that follows them."""
	page = Path(SOURCE, "natsd-supervisor/natsd.conf.5").read_text()
	items = re.findall(r"(?ms)((?:^\.It Cm [^\n]*\n)+)(.*?)(?=^\.(?:It Cm|S[hs]) )", page)
	return {key for heads, text in items if re.search(r"(?m)^Reload[.:]", text) for key in heads.split()}


def supervisor_reloads(key, kind):
	with tempfile.TemporaryDirectory() as folder:
		for name, value in zip(("old", "new"), OWN_VALUES.get(key, VALUES[kind]), strict=True):
			Path(folder, name).write_text(configuration(needs_of(key) | {key: value}))
		done = subprocess.run([server_binary(), "-t", "-c", "old", "--test_reload", "new"], cwd=folder,
		                      capture_output=True, text=True, check=False, timeout=seconds(30))
	true(done.returncode in (0, 3), f"{key} needs an entry in OWN_VALUES or NEEDS: {done.stderr}")
	return done.returncode == 0


def compare(reloads):
	marked = marked_keys()
	equal([key + (" lacks its mark" if live else " does not reload")
	       for key, live in reloads.items() if live != (key in marked)], [])


@test(server=False, natsd_only=True)
def options():
	compare({key: supervisor_reloads(key, kind) if reload == "RULE" else reload != "NO"
	         for kind, key, reload in rows()})


@test(server=False, natsd_only=True)
def fields_of_a_leaf_remote():
	"""A field reloads if its row has no name for a refusal."""
	table = Path(SOURCE, "common/options/leaf_options.h").read_text()
	rows = re.findall(r'\bF\(\w+,\s*\w+,\s*"([^"|]+)[^,]*,\s*(NULL)?', table)
	true(len(rows) >= 20, f"only {len(rows)} rows were found")
	compare({"remotes." + key: bool(nameless) for key, nameless in rows})


main()
