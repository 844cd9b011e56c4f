"""chromium - the command line of a headless Chromium that can reach nothing but loopback."""

import os

LOOPBACK_ONLY = ("--disable-background-networking", "--disable-component-update", "--disable-sync", "--no-first-run",
                 "--no-proxy-server", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1")


def chromium_command(folder):
	command = ["chromium", "--headless", "--disable-gpu", f"--user-data-dir={folder}/profile", *LOOPBACK_ONLY]
	if os.geteuid() == 0:
		command.append("--no-sandbox")  # its sandbox refuses to run as root
	return command
