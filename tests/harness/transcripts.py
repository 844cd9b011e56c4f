"""What the tests of JetStream share."""
import os
import re

from harness import Server, is_peer

TIME = re.compile(r"20\d\d-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?Z")


def difference(question, peer, ours):
	"""Where the two part, and some of what follows."""
	at = max(0, len(os.path.commonprefix((peer, ours))) - 30)
	return "%s\n  peer  ...%s\n  natsd ...%s" % (question, peer[at:at + 120], ours[at:at + 120])


def streams(workers=None):
	return Server("server_name: N\njetstream { store_dir: \"js\" }"
	              if is_peer() else "server_name: N", workers=workers, dev_roles=True)
