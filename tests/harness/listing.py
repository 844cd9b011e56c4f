"""The names of a test file's cases, for the programs that check references to them."""

import atexit
import functools
import importlib
import os
import re
import runpy
import sys
import tempfile
import traceback

from harness.checks import Failure
from harness.server import SOURCE

# Most test files import these.  Loading them once, before the forks, saves most of the time.
SHARED = ("asyncio", "ssl", "harness.cluster", "harness.scenario", "harness.topology", "harness.web")


@functools.cache
def cases_of(path):
	"""path: of a test in C or Python, from the top folder.  None if there is no such file."""
	file = SOURCE / path
	if not file.exists():
		return None
	if file.suffix != ".py":
		return re.findall(r"START_TEST\((\w+)\)", file.read_text(encoding="utf-8"))
	for name in SHARED:
		importlib.import_module(name)
	sys.stdout.flush()
	with tempfile.TemporaryFile("w+") as output:
		if (pid := os.fork()) == 0:
			_list_and_exit(file, output)
		status = os.waitpid(pid, 0)[1]
		output.seek(0)
		if status != 0:
			raise Failure(f"{path} does not list its cases")
		return output.read().split()


def _list_and_exit(file, output):
	status = 1
	try:
		os.dup2(output.fileno(), 1)
		os.environ["NATSD_SERVER"] = "/bin/true"
		sys.argv = [str(file), "-l"]
		sys.path.insert(0, str(file.parent))
		runpy.run_path(str(file), run_name="__main__")
		status = 0
	except SystemExit as e:
		status = int(bool(e.code))
	except Exception:  # noqa: BLE001 - the parent learns of it from the status
		traceback.print_exc()
	finally:
		atexit._run_exitfuncs()  # removes temporary certificates
		sys.stdout.flush()
		os._exit(status)
