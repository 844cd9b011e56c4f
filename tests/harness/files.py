"""Files of a server that is at work, which may remove a file or a folder at any moment.  Path.glob fails then."""

import contextlib
import glob
import os
import stat
from pathlib import Path


def matching(folder, pattern="**/*"):
	"""{path: its status} of the regular files below a folder."""
	found = {}
	for name in glob.glob(pattern, root_dir=folder, recursive=True, include_hidden=True):
		with contextlib.suppress(FileNotFoundError):
			if stat.S_ISREG((status := os.stat(path := Path(folder, name))).st_mode):
				found[path] = status
	return found


def read(folder, pattern="**/*"):
	"""{path: its bytes} of those files."""
	found = {}
	for path in matching(folder, pattern):
		with contextlib.suppress(FileNotFoundError):
			found[path] = path.read_bytes()
	return found


def holding(folder, pattern, text):
	return [path for path, data in read(folder, pattern).items() if text in data]
