"""Draws the rows that tests/bench/run printed as an SVG bar chart on a logarithmic scale."""

import math
from html import escape

from server import PEER_VERSION, BenchError

WIDTH, PLOT_LEFT, PLOT_WIDTH = 900, 450, 390
TOP, ROW, BAR = 64, 20, 13
BETTER, WORSE, GRID, INK = "#2b6cb0", "#c05621", "#d9dde3", "#1a202c"


def factors(lines):
	"""Each row with a target and both figures, and how many times better natsd's is.  Only a rate is
	better when higher.  The growth rows are too many for a chart."""
	for line in lines:
		fields = line.rstrip("\n").split("\t")
		if len(fields) != 6 or "-" in fields[1:5] or line.startswith(("#", "growth")):
			continue
		name, natsd, peer = fields[0], float(fields[1]), float(fields[2])
		if natsd > 0 and peer > 0:
			yield name, natsd / peer if name.endswith("per second") else peer / natsd


def text(x, y, words, anchor="start", size=12):
	return f'<text x="{x:.0f}" y="{y}" text-anchor="{anchor}" font-size="{size}">{escape(words)}</text>'


def draw(lines):
	"""The lines of the SVG file."""
	rows = list(factors(lines))
	if not rows:
		raise BenchError("the input has no row with figures of both servers")
	powers = [0, 1, *(math.log2(factor) for _, factor in rows)]
	low, high = math.floor(min(powers)), math.ceil(max(powers))
	bottom = TOP + ROW * len(rows)
	title = f"How many times better natsd does than nats-server {PEER_VERSION}"

	def x(factor):
		return PLOT_LEFT + PLOT_WIDTH * (math.log2(factor) - low) / (high - low)

	yield (f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {WIDTH} {bottom + ROW}" role="img" '
	       f'font-family="sans-serif" fill="{INK}">')
	yield f'<title>{title}</title><rect width="100%" height="100%" fill="white"/>'
	yield text(WIDTH / 2, 26, title, "middle", 16)
	for tick in (2**power for power in range(low, high + 1)):
		yield f'<path d="M{x(tick):.0f} {TOP - 6}V{bottom}" stroke="{INK if tick == 1 else GRID}"/>'
		yield text(x(tick), TOP - 12, f"{tick}" if tick >= 1 else f"1/{1 / tick:.0f}", "middle")
	for number, (name, factor) in enumerate(rows):
		y = TOP + ROW * number
		left, right = sorted((x(1), x(factor)))
		yield text(PLOT_LEFT - 10, y + BAR - 2, name, "end")
		yield (f'<rect x="{left:.0f}" y="{y}" width="{right - left:.0f}" height="{BAR}" '
		       f'fill="{BETTER if factor >= 1 else WORSE}"/>')
		yield text(right + 5, y + BAR - 2, f"{factor:.1f}" if factor >= 1 else f"{factor:.2f}")
	yield "</svg>"
