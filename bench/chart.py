"""Draws latency against load as SVG, on logarithmic axes."""
import math
from collections.abc import Iterator

Line = dict[int, float]  # milliseconds by records/s
COLORS = ("#0072b2", "#d55e00", "#7a7a7a")
DASHES = ("none", "6 3", "2 3")
LEFT, TOP, WIDTH, HEIGHT, GAP = 62, 58, 250, 230, 30  # of a panel
RATES, MILLISECONDS = (1000, 4000, 16000, 64000, 256000), (1, 10, 100, 1000, 10000)


def share(value: float, ticks: tuple[int, ...]) -> float:
    """Returns the position of value on an axis, from 0 to 1."""
    return min(1, max(0, math.log(value / ticks[0]) / math.log(ticks[-1] / ticks[0])))


def x(rate: int) -> float:
    return round(WIDTH * share(rate, RATES), 1)


def y(ms: float) -> float:
    return round(HEIGHT * (1 - share(ms, MILLISECONDS)), 1)


def text(left: float, top: float, words: str, anchor: str = "middle") -> str:
    return f'<text x="{left}" y="{top}" text-anchor="{anchor}">{words}</text>'


def stroke(series: int) -> str:
    return f'fill="none" stroke="{COLORS[series]}" stroke-width="2" stroke-dasharray="{DASHES[series]}"'


def panel(title: str, lines: list[Line], limit_ms: int) -> Iterator[str]:
    yield text(WIDTH / 2, -10, title)
    for ms in MILLISECONDS:
        yield f'<path d="M0 {y(ms)}H{WIDTH}" stroke="#ddd"/>'
    yield f'<path d="M0 {y(limit_ms)}H{WIDTH}" stroke="#000" stroke-width="0.6"/>'
    for rate in RATES:
        yield text(x(rate), HEIGHT + 18, f"{rate // 1000}")
    for series, line in enumerate(lines):
        points = [(x(rate), y(ms)) for rate, ms in sorted(line.items()) if rate <= RATES[-1]]
        yield f'<polyline points="{" ".join(f"{a},{b}" for a, b in points)}" {stroke(series)}/>'
        yield from (f'<circle cx="{a}" cy="{b}" r="2.5" fill="{COLORS[series]}"/>' for a, b in points)


def draw(names: list[str], panels: dict[str, list[Line]], limit_ms: int) -> str:
    """Each panel has one line for each of names."""
    width, height = LEFT + len(panels) * (WIDTH + GAP), TOP + HEIGHT + 48
    parts = [f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" font-family="sans-serif" font-size="13">',
             f'<rect width="{width}" height="{height}" fill="#fff"/>', text(LEFT - 8, TOP - 20, "p99, ms", "end"),
             text(width / 2, height - 8, "thousand records/s of 1 KB")]
    parts += [text(LEFT - 8, TOP + y(ms) + 4, f"{ms:,}", "end") for ms in (*MILLISECONDS, limit_ms)]
    for series, name in enumerate(names):
        left = width / 2 + 150 * (series - len(names) / 2)
        parts += [f'<path d="M{left} 16h30" {stroke(series)}/>', text(left + 36, 20, name, "start")]
    for i, (title, lines) in enumerate(panels.items()):
        parts += [f'<g transform="translate({LEFT + i * (WIDTH + GAP)} {TOP})">', *panel(title, lines, limit_ms), "</g>"]
    return "\n".join([*parts, "</svg>\n"])
