"""The program `prometheus`, which scrapes servers of a test and evaluates the shipped rules."""

import contextlib
import json
import re
import socket
import subprocess
import tempfile
import urllib.parse
import urllib.request
from pathlib import Path

from harness import SOURCE, wait_until

RULES = Path(SOURCE, "contrib/natsd.rules.yml").read_text()
# The waiting time of a rule, or the window of an expression.
DURATION = re.compile(r"(?:(?<=for: )|(?<=\[))(\d+)([smh])\b")
UNITS = {"s": 1, "m": 60, "h": 3600}


def scaled_rules(speed):
	"""The shipped rules for a clock that runs so many times as fast."""
	return DURATION.sub(lambda found: f"{round(1000 * int(found[1]) * UNITS[found[2]] / speed)}ms", RULES)


def longest_wait():
	"""The most seconds that any shipped rule takes to fire, with its windows."""
	return max(sum(int(number) * UNITS[unit] for number, unit in DURATION.findall(rule)) for rule in RULES.split("alert:"))


class Prometheus(contextlib.ExitStack):
	"""It evaluates the rules each second."""

	def __init__(self, rules, scrape_interval):
		super().__init__()
		self.folder = Path(self.enter_context(tempfile.TemporaryDirectory()))
		(self.folder / "rules.yml").write_text(rules)
		(self.folder / "prometheus.yml").write_text(json.dumps({
			"global": {"scrape_interval": f"{scrape_interval}s", "evaluation_interval": "1s"}, "rule_files": ["rules.yml"],
			"scrape_configs": [{"job_name": "natsd", "file_sd_configs": [{"files": ["targets.json"], "refresh_interval": "1s"}]}]}))

	def start(self):
		with socket.create_server(("127.0.0.1", 0)) as spare:
			self.address = f"127.0.0.1:{spare.getsockname()[1]}"
		process = self.enter_context(subprocess.Popen(
			["prometheus", "--config.file=prometheus.yml", "--storage.tsdb.path=data", "--log.level=error",
			 f"--web.listen-address={self.address}"], cwd=self.folder))
		self.callback(process.terminate)
		wait_until(lambda: self.firing() is not None, "Prometheus to start", 60, every=0.05)

	def scrape(self, nodes):
		(self.folder / "next").write_text(json.dumps([{"targets": [f"127.0.0.1:{n.http}" for n in nodes]}]))
		(self.folder / "next").rename(self.folder / "targets.json")

	def ask(self, target):
		with urllib.request.urlopen(f"http://{self.address}/api/v1/{target}", timeout=10) as reply:
			return json.load(reply)["data"]

	def query(self, expression):
		return self.ask("query?query=" + urllib.parse.quote(expression))["result"]

	def firing(self):
		"""The names of the alerts, or None without an answer."""
		with contextlib.suppress(OSError):
			return {a["labels"]["alertname"] for a in self.ask("alerts")["alerts"] if a["state"] == "firing"}
