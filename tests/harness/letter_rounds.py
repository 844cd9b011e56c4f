"""The test in the place of a consumer's leader, which sends dead letters to the stream D."""

import struct

from harness import seconds
from harness.cluster import eventually

NEVER = 1 << 62  # an index that the meta log does not reach


def send_round(c, ticket=0, letters=(), meta_index=NEVER):
	"""The next ticket, and the receipts."""
	origin, subject = b"S.C.%d" % meta_index, b"d.a"
	body = struct.pack("<QQBH", ticket, meta_index, 1, len(origin)) + origin + struct.pack("<I", len(subject)) + subject
	body += b"".join(struct.pack("<QII", seq, 0, 1) + b"x" for seq in letters)
	reply = eventually(lambda: (m := c.system.attempt("$JSC.LETTERS.A.D", body, timeout=seconds(2))) and m.payload, "a reply")
	ticket, size = struct.unpack_from("<QH", reply)
	return ticket, list(struct.unpack_from(f"<{size // 8}Q", reply, 10))


def store_letter(c, seq, **more):
	"""Returns the ticket that it has used."""
	def stored():
		ticket, _ = send_round(c, **more)
		return seq in send_round(c, ticket, [seq], **more)[1] and ticket
	return eventually(stored, "a receipt")
