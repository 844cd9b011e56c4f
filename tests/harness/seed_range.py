"""Many seeds of a random test, side by side.  Its file must play one seed if NATSD_SEEDS is 1."""

import os
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness import Skip, true


def say(text):
	print("\n".join("# " + line for line in str(text).splitlines()), flush=True)


def play_apart(seed, summary):
	"""In a process of its own.  Returns its exit status, and keeps the output of a failure."""
	file = Path(sys.argv[0])
	done = subprocess.run([sys.executable, file], env=os.environ | {"NATSD_SEED": str(seed), "NATSD_SEEDS": "1"},
	                      stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
	if done.returncode in (0, 77):
		result = "; ".join(re.findall(r"# (SKIP .*|totals: .*|.* of CPU)", done.stdout))
	else:
		with tempfile.NamedTemporaryFile("w", prefix=f"natsd-{file.stem}-{seed}-", suffix=".log", delete=False) as log:
			log.write(done.stdout)
		reason = done.stdout.partition("\nnot ok")[2].partition("\n")[2].partition("\n# at ")[0].replace("\n# ", " ")
		result = f"FAILED: {reason[2:300]} ({Path(log.name)}); repeat with NATSD_SEED={seed} NATSD_SEEDS=1"
	say(f"{summary}: {result}")
	return done.returncode


def play_range(seeds, summary_of):
	"""Four at once, or $NATSD_JOBS.  Each gets a line that begins with summary_of(seed)."""
	with ThreadPoolExecutor(int(os.environ.get("NATSD_JOBS") or 4)) as pool:
		statuses = dict(zip(seeds, pool.map(play_apart, seeds, map(summary_of, seeds))))
	failed = [seed for seed, status in statuses.items() if status not in (0, 77)]
	true(not failed, f"{len(failed)} of {len(seeds)} seeds failed: {failed}")
	if skipped := [seed for seed, status in statuses.items() if status]:
		raise Skip(f"{len(skipped)} of {len(seeds)} seeds cannot run here")
