"""The table of problems, as the source has it, and what a server finds."""

import re
from pathlib import Path
from typing import NamedTuple

from harness import SOURCE, equal
from harness.web import page


class Problem(NamedTuple):
	cause: str
	severity: str
	alert: str
	minutes: int
	sentence: str
	cure: str


def _read_table():
	text = Path(SOURCE, "natsd-front/monitor/problem/problem_list.h").read_text().replace("\\\n", "")
	rows = re.findall(r'\tP\(\w+, "(\w+)", (\w+), "(\w*)", (\d+), \w+,\s+"([^"]*)",\s+"([^"]*)"\)', text)
	equal(len(rows), text.count("\tP("), "rows that were understood")
	return {cause: Problem(cause, severity.lower(), alert, int(minutes), *texts) for cause, severity, alert, minutes, *texts in rows}


PROBLEMS = _read_table()


def findings(server):
	"""{cause: [subject]}"""
	return {p["cause"]: [f.get("subject", "") for f in p["findings"]] for p in page(server, "problemz")["problems"]}
