#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Draws the plots of docs/benchmarks.md from tables of results.

benchmarks.svg shows the rows of that page that end in a factor, such as "2.5×". latency.svg shows the rows of L3 in README.md beside
this file, which begin with the load and Kraft's p50 and p99: "| L3 | 20 MB/s | 0.4 ms | 2.1 ms |".
"""
import html
import math
import re
from pathlib import Path

DOCS = Path(__file__).resolve().parents[2] / 'docs'
LEFT, DECADE, ROW, TOP = 400, 420, 22, 56  # pixels
CURVES = [('Kraft p50', '#2a6f97', 'none'), ('Kraft p99', '#2a6f97', '6 4')]
MILLISECONDS = {'µs': 0.001, 'ms': 1, 's': 1000}


def write_svg(name, height, title, elements):
    head = [f'<svg xmlns="http://www.w3.org/2000/svg" width="880" height="{height}" font-family="sans-serif" font-size="12">',
            '<!-- SPDX-License-Identifier: Apache-2.0 -->',
            '<rect width="100%" height="100%" fill="white"/>',
            f'<text x="12" y="22" font-size="14" font-weight="bold">{title}</text>']
    (DOCS / name).write_text('\n'.join([*head, *elements, '</svg>\n']))


def draw_factors(page):
    rows = re.findall(r'^\| ([^|]+) \|.*\| ([\d.]+)× \|$', page, re.M)
    bottom, svg = TOP + ROW * len(rows), []
    for factor in 1, 2, 5, 10:
        x = LEFT + round(DECADE * math.log10(factor))
        svg += [f'<path d="M{x} {TOP - 4}V{bottom}" stroke="#ccc"/>', f'<text x="{x}" y="{TOP - 10}" text-anchor="middle">{factor}×</text>']
    for i, (label, factor) in enumerate(rows):
        y, width = TOP + ROW * i, round(DECADE * math.log10(float(factor)))
        svg += [f'<text x="{LEFT - 30}" y="{y + 13}" text-anchor="end">{html.escape(label)}</text>',
                f'<rect x="{LEFT + min(width, 0)}" y="{y + 1}" width="{abs(width)}" height="16" fill="#2a6f97"/>',
                f'<text x="{LEFT + max(width, 0) + 5}" y="{y + 13}">{factor}×</text>']
    write_svg('benchmarks.svg', bottom + 12, 'How many times better than Apache Kafka 4.4 (log scale)', svg)


def read_curves(page):
    """For each of CURVES, its (MB/s, ms) points."""
    curves = [[] for _ in CURVES]
    for load, cells in re.findall(r'^\| L3 \| ([\d.]+) MB/s \|(.*)\|$', page, re.M):
        for points, cell in zip(curves, cells.split('|')[:len(CURVES)], strict=True):
            if found := re.fullmatch(r'([\d.,]+) (µs|ms|s)', cell.strip()):
                points.append((float(load), float(found[1].replace(',', '')) * MILLISECONDS[found[2]]))
    return curves


def log_scale(low, high, first, last):
    """Maps low..high to the pixels first..last."""
    return lambda value: round(first + (last - first) * math.log(value / low) / math.log(high / low))


def draw_latency(curves):
    left, right, top, bottom = 80, 740, 44, 380
    loads, times = (sorted(set(values)) for values in zip(*(point for points in curves for point in points), strict=True))
    ticks = [10.0 ** power for power in range(math.floor(math.log10(times[0])), math.floor(math.log10(times[-1])) + 2)]
    x, y = log_scale(loads[0] / 1.2, loads[-1] * 1.2, left, right), log_scale(ticks[0], ticks[-1], bottom, top)
    svg = [f'<text x="{(left + right) // 2}" y="{bottom + 38}" text-anchor="middle">offered load in MB/s</text>']
    for load in loads:
        svg += [f'<path d="M{x(load)} {top}V{bottom}" stroke="#eee"/>',
                f'<text x="{x(load)}" y="{bottom + 18}" text-anchor="middle">{load:g}</text>']
    for tick in ticks:
        svg += [f'<path d="M{left} {y(tick)}H{right}" stroke="#ccc"/>',
                f'<text x="{left - 8}" y="{y(tick) + 4}" text-anchor="end">{tick:,g} ms</text>']
    for i, ((label, colour, dashes), points) in enumerate(zip(CURVES, curves, strict=True)):
        style, row = f'fill="none" stroke="{colour}" stroke-width="2" stroke-dasharray="{dashes}"', top + 10 + ROW * i
        svg += [f'<polyline points="{" ".join(f"{x(load)},{y(ms)}" for load, ms in points)}" {style}/>',
                *(f'<circle cx="{x(load)}" cy="{y(ms)}" r="3" fill="{colour}"/>' for load, ms in points),
                f'<path d="M{right + 16} {row}h32" {style}/>', f'<text x="{right + 56}" y="{row + 4}">{label}</text>']
    write_svg('latency.svg', bottom + 52, 'End-to-end latency against load: three replicas, acks=all (log scales)', svg)


def main():
    draw_factors((DOCS / 'benchmarks.md').read_text())
    if any(curves := read_curves(Path(__file__).with_name('README.md').read_text())):
        draw_latency(curves)


if __name__ == '__main__':
    main()
