#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Draws the plots of docs/trust/benchmarks.md.

tests/bench/plot.py            benchmarks.svg, from the page's rows that end in a factor, such as "2.5×"
tests/bench/plot.py RESULTS    also latency-against-load.svg, from the file of `run.py --rows L4,L5 --json RESULTS`
"""
import html
import json
import math
import re
import statistics
import sys
from pathlib import Path

DOCS = Path(__file__).resolve().parents[2] / 'docs'
LEFT, DECADE, ROW, TOP = 400, 280, 22, 56  # pixels
WIDTH, HEIGHT = 350, 190  # of a panel
LINES = {'kraft': ('Kraft', 'stroke="#2a6f97"'), 'kafka': ('Kafka 4.4', 'stroke="#c8553d" stroke-dasharray="6 3"')}
LADDERS = {'L4': 'Batches of up to 4 KB', 'L5': 'Batches of 64 KiB'}
P99_TICKS_MS, P99_LIMIT_MS = [1, 10, 50, 200, 1000], 50

Results = dict[str, dict[str, list[dict[str, float]]]]
Curves = dict[str, list[tuple[float, float]]]


def write_svg(name, height, title, elements):
    head = [f'<svg xmlns="http://www.w3.org/2000/svg" width="880" height="{height}" font-family="sans-serif" font-size="12">',
            '<!-- SPDX-License-Identifier: Apache-2.0 -->',
            '<rect width="100%" height="100%" fill="white"/>',
            f'<text x="12" y="22" font-size="14" font-weight="bold">{title}</text>']
    (DOCS / 'images' / name).write_text('\n'.join([*head, *elements, '</svg>\n']))


def draw_factors(page):
    rows = re.findall(r'^\| ([^|]+) \|.*\| ([\d.]+)× \|$', page, re.M)
    bottom, svg = TOP + ROW * len(rows), []
    for factor in 1, 2, 5, 10, 20:
        x = LEFT + round(DECADE * math.log10(factor))
        svg += [f'<path d="M{x} {TOP - 4}V{bottom}" stroke="#ccc"/>', f'<text x="{x}" y="{TOP - 10}" text-anchor="middle">{factor}×</text>']
    for i, (label, factor) in enumerate(rows):
        y, width = TOP + ROW * i, round(DECADE * math.log10(float(factor)))
        svg += [f'<text x="{LEFT - 30}" y="{y + 13}" text-anchor="end">{html.escape(label)}</text>',
                f'<rect x="{LEFT + min(width, 0)}" y="{y + 1}" width="{abs(width)}" height="16" fill="#2a6f97"/>',
                f'<text x="{LEFT + max(width, 0) + 5}" y="{y + 13}">{factor}×</text>']
    write_svg('benchmarks.svg', bottom + 12, 'How many times better than Apache Kafka 4.4 (log scale)', svg)


def curves_of(results: Results, row: str, key: str, unit: int) -> Curves:
    """For each peer, the median of a figure at each rate."""
    steps = [peers for name, peers in results.items() if re.fullmatch(rf'{row}-\d+', name)]
    return {peer: sorted((step[peer][0]['offered_per_s'], statistics.median(run[key] for run in step[peer]) / unit)
                         for step in steps if peer in step) for peer in LINES}


def panel(left: int, top: int, title: str, curves: Curves, latency: bool) -> list[str]:
    """Rates and latencies have log scales. A latency beyond the scale is drawn at its edge."""
    rates, values = zip(*(point for curve in curves.values() for point in curve), strict=True)
    doublings = max(1, math.ceil(math.log2(max(rates) / min(rates))))
    ticks = P99_TICKS_MS if latency else [quarter * 25 * math.ceil(max(values) / 100) for quarter in range(5)]

    def x(rate: float) -> int:
        return left + round(WIDTH * math.log2(rate / min(rates)) / doublings)

    def y(value: float) -> int:
        share = math.log(max(value, 1), ticks[-1]) if latency else value / ticks[-1]
        return top + round(HEIGHT * (1 - min(share, 1)))

    svg = [f'<text x="{left}" y="{top - 12}" font-weight="bold">{title}</text>',
           f'<text x="{left + WIDTH // 2}" y="{top + HEIGHT + 34}" text-anchor="middle">Offered MB/s, in records of 1,000 bytes</text>']
    for tick in ticks:
        svg += [f'<path d="M{left} {y(tick)}h{WIDTH}" stroke="{"#333" if latency and tick == P99_LIMIT_MS else "#ddd"}"/>',
                f'<text x="{left - 8}" y="{y(tick) + 4}" text-anchor="end">{"≥ " if latency and tick == ticks[-1] else ""}{tick:,}</text>']
    for rate in (min(rates) * 2 ** n for n in range(doublings + 1)):
        svg.append(f'<text x="{x(rate)}" y="{top + HEIGHT + 17}" text-anchor="middle">{rate / 1000:g}</text>')
    for peer, curve in curves.items():
        points = ' '.join(f'{x(rate)},{y(value)}' for rate, value in curve)
        svg += [f'<g {LINES[peer][1]} stroke-width="2" fill="none"><polyline points="{points}"/>',
                *(f'<circle cx="{x(rate)}" cy="{y(value)}" r="2" stroke-dasharray="none"/>' for rate, value in curve), '</g>']
    return svg


def draw_ladders(results: Results) -> None:
    svg = []
    for i, (label, stroke) in enumerate(LINES.values()):
        svg += [f'<path d="M{660 + 95 * i} 18h24" {stroke} stroke-width="2"/>', f'<text x="{690 + 95 * i}" y="22">{label}</text>']
    for i, (row, name) in enumerate(LADDERS.items()):
        svg += panel(65 + 435 * i, 70, f'{name}: end-to-end p99, ms', curves_of(results, row, 'us_p99', 1000), latency=True)
        svg += panel(65 + 435 * i, 340, f'{name}: CPU of all nodes, % of a core', curves_of(results, row, 'broker_percent', 1), latency=False)
    write_svg('latency-against-load.svg', 580, 'Latency and CPU against load: three replicas, consumers and TLS', svg)


if __name__ == '__main__':
    draw_factors((DOCS / 'trust/benchmarks.md').read_text())
    if len(sys.argv) > 1:
        draw_ladders(json.loads(Path(sys.argv[1]).read_text()))
