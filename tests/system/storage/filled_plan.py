"""What a seed of filled_volumes.py decides before any server runs."""

import random
from dataclasses import dataclass, field

MIB = 1 << 20
FILE_SYSTEMS = ("xfs", "tmpfs", "ext4")
SPACIOUS_MIB = 2300  # With more than 2 GiB free, blocks and the journal have their full sizes.
ACCOUNTS, LIMITED_ACCOUNT = ("A", "B", "LIMITED"), "LIMITED"
RESTARTS = ("restart-js", "stop", "kill")
REMOVALS = ("purge", "purge-keep", "purge-sequence", "purge-subject", "lower-max_bytes", "lower-max_msgs", "delete-stream")
POLICIES = [("limits", "old")] * 5 + [("limits", "new"), ("workqueue", "old"), ("workqueue", "new"), ("interest", "old"),
                                      ("interest", "new")]


@dataclass
class Shape:
	"""All messages of a stream have one size, so that its limits are numbers of messages."""

	payload: int
	has_id: bool = False
	own_subject: int = 0  # the length of a token that no other message has


SHAPES = {"small": Shape(20), "ids": Shape(8, has_id=True), "subjects": Shape(20, own_subject=8),
          "long-subjects": Shape(100, own_subject=60), "ids-and-subjects": Shape(60, True, 12), "medium": Shape(700),
          "2k": Shape(2000), "8k-ids": Shape(8000, has_id=True), "20k": Shape(20000), "60k": Shape(60000)}
SMALL_SHAPES = ("small", "ids", "ids", "subjects", "long-subjects", "long-subjects", "ids-and-subjects", "medium")
LARGE_SHAPES = ("2k", "8k-ids", "20k", "60k")


@dataclass
class StreamPlan:
	name: str
	account: str
	shape: str
	retention: str = "limits"
	discard: str = "old"
	max_bytes: int = -1
	stock: int = 0  # bytes that are published before the volume fills
	busy: bool = True  # It still gets messages after that.
	consumers: bool = False
	compression: str = "none"


@dataclass
class Round:
	"""The volumes fill, clients go on, and removals cure it."""

	filler: str  # "streams", or another program: "once" or "continuous"
	before: list = field(default_factory=list)
	while_full: list = field(default_factory=list)
	cure: str = "purge"
	after_cure: list = field(default_factory=list)


class Plan:
	"""room: the bytes that are free on a volume that will fill.  scale: the bytes by which the streams are sized."""

	def __init__(self, seed):
		self.seed, self.chance = seed, random.Random(seed)
		pick = self.chance.choice
		self.file_system = FILE_SYSTEMS[seed % 3]
		self.replicas = 3 if seed % 8 == 4 else 1
		self.filling = self.chance.randint(1, self.replicas)  # the number of volumes that fill
		self.workers, self.js_threads = pick([1, 1, 2, 8]), pick([1, 1, 2, 8]) if self.replicas == 1 else 1
		filler = pick(["streams", "streams", "once", "continuous"])
		spacious = self.file_system != "tmpfs" and filler != "streams" and self.replicas == 1 and self.odds(0.3)
		sizes = [32, 48] if self.replicas > 1 else [16, 16, 24] if filler == "streams" else [16, 24, 32, 48]
		self.scale = (96 if spacious else pick(sizes)) * MIB
		self.room = SPACIOUS_MIB * MIB if spacious else self.scale
		self.root_percent = 0 if self.file_system != "ext4" else 0.3 if spacious else pick([2, 5])
		self.account_limit = pick([1, 2, 4]) * MIB
		self.streams = self.draw_streams(all_limited=filler == "streams" and self.odds(0.7))
		self.rounds = [self.draw_round(filler)]
		if self.odds(0.3):
			self.rounds.append(self.draw_round(pick(["once", "continuous"] + ([] if spacious else ["streams"]))))
		# Bytes that are published at once when another program has just filled the volumes.  Its own generator keeps pinned seeds as they are.
		self.flood = random.Random(f"flood {seed}").choice([0, 3, 8]) * MIB
		# Bytes that are published just before that, and so are still in the write cache.
		self.rush = random.Random(f"rush {seed}").choice([0, 40, 60]) * MIB if spacious else 0
		self.restart_after_rush = self.rush and random.Random(f"restart {seed}").choice([None, "kill", "restart-js"])

	def odds(self, probability):
		return self.chance.random() < probability

	def draw_streams(self, all_limited):
		"""BULK holds enough for a cure, and S1 is always busy.  PROBE has no limit, and is never deleted."""
		pick = self.chance.choice
		share = pick([0.3, 0.45, 0.45]) if all_limited else pick([0.45, 0.55])
		bulk = self.draw_stream("BULK", pick(ACCOUNTS[:2]), pick(LARGE_SHAPES), int(self.scale * share), all_limited)
		bulk.stock = int(self.scale * share * 0.95)
		bulk.compression = pick(["none", "s2"]) if SHAPES[bulk.shape].payload >= 20000 else "none"
		count = pick([1, 2, 2, 3])
		size = min(int(self.scale * 0.2 / count), 3 * MIB // self.replicas)
		small = [self.draw_stream(f"S{n + 1}", pick(ACCOUNTS), pick(SMALL_SHAPES), size // pick([1, 1, 3]), all_limited)
		         for n in range(count)]
		for stream in [stream for stream in small if stream.account == LIMITED_ACCOUNT][1:]:
			stream.account = "B"  # The account may not admit a second one.
		small[0].busy = True
		if all_limited and self.odds(0.5):  # Nothing but its ids grows for ever.
			small[0].shape, small[0].retention, small[0].discard = "ids", "limits", "old"
		return [bulk, *small, StreamPlan("PROBE", "A", "20k", busy=False)]

	def draw_stream(self, name, account, shape, size, limited):
		retention, discard = self.chance.choice(POLICIES)
		return StreamPlan(name, account, shape, retention, discard, size if limited or self.odds(0.6) else -1,
		                  stock=int(size * self.chance.choice([0.3, 0.8, 0.95, 1.1])), busy=self.odds(0.35),
		                  consumers=retention != "limits" or self.odds(0.5))

	def draw_restarts(self, probability):
		return self.chance.choices(RESTARTS, k=self.chance.choice([1, 1, 2, 3])) if self.odds(probability) else []

	def draw_round(self, filler):
		pick, steps = self.chance.choice, []
		for _ in range(self.chance.randint(3, 7)):
			steps += pick([["publish"], ["publish"], ["work"], ["work"], ["repeat-ids"], ["delete-consumer"],
			               [pick(REMOVALS)], [pick(REMOVALS)], self.draw_restarts(1)])
		return Round(filler, self.draw_restarts(0.3)[:1], steps, pick([*REMOVALS, "purge-subject"]), self.draw_restarts(0.3))

	def __str__(self):
		return "\n".join([self.summary(), *map(str, self.streams), *map(str, self.rounds)])

	def summary(self):
		servers = f"{self.filling} of 3 servers fill" if self.replicas > 1 else f"{self.workers} workers, {self.js_threads} threads"
		reserved = f" ({self.root_percent} % for root)" if self.root_percent else ""
		fillers = " then ".join(one.filler for one in self.rounds)
		return f"seed {self.seed}: {self.file_system}{reserved}, {self.room // MIB} MiB, {servers}, {fillers}"
