"""The logs of a test file's servers, which outlive the file's run if one of its cases has failed.

A case may fail after its servers have gone, and cases may share a server.  So each log is copied when its server is
removed, and the copies are deleted at the end of a run without a failure.
"""

import atexit
import itertools
import re
import shutil
import sys
import tempfile
from pathlib import Path


class Evidence:
	def __init__(self):
		self.top, self.case, self.wanted = None, "start", False
		self.numbers = itertools.count(1)
		atexit.register(self.discard)

	def begin(self, label):
		self.case = re.sub(r"[^\w=.-]", "_", label)

	def copy(self, server):
		self.top = self.top or Path(tempfile.mkdtemp(prefix=f"natsd-logs-{Path(sys.argv[0]).stem}-"))
		folder = self.top / self.case / f"{next(self.numbers)}-{getattr(server, 'name', 'server')}"
		folder.mkdir(parents=True)
		for path in server.own_files():
			shutil.copy(path, folder)

	def keep(self, running):
		"""The current case has failed.  Returns the folder with its servers' logs, if there are any."""
		for server in running:
			self.copy(server)
		self.wanted = True
		return self.top and (self.top / self.case if (self.top / self.case).exists() else self.top)

	def discard(self):
		if self.top and not self.wanted:
			shutil.rmtree(self.top, ignore_errors=True)


evidence = Evidence()
