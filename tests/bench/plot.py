#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Draws docs/images/benchmarks.svg from the rows of docs/trust/benchmarks.md that end in a factor, such as "2.5×"."""
import html
import math
import re
from pathlib import Path

DOCS = Path(__file__).resolve().parents[2] / 'docs'
LEFT, DECADE, ROW, TOP = 330, 220, 22, 56  # pixels


def write_svg(name, height, title, elements):
    head = [f'<svg xmlns="http://www.w3.org/2000/svg" width="880" height="{height}" font-family="sans-serif" font-size="12">',
            '<!-- SPDX-License-Identifier: Apache-2.0 -->',
            '<rect width="100%" height="100%" fill="white"/>',
            f'<text x="12" y="22" font-size="14" font-weight="bold">{title}</text>']
    (DOCS / 'images' / name).write_text('\n'.join([*head, *elements, '</svg>\n']))


def draw_factors(page):
    rows = re.findall(r'^\| ([^|]+) \|.*\| ([\d.]+)× \|$', page, re.M)
    bottom, svg = TOP + ROW * len(rows), []
    for factor in 1, 2, 5, 10, 20, 50, 100:
        x = LEFT + round(DECADE * math.log10(factor))
        svg += [f'<path d="M{x} {TOP - 4}V{bottom}" stroke="#ccc"/>', f'<text x="{x}" y="{TOP - 10}" text-anchor="middle">{factor}×</text>']
    for i, (label, factor) in enumerate(rows):
        y, width = TOP + ROW * i, round(DECADE * math.log10(float(factor)))
        svg += [f'<text x="{LEFT - 30}" y="{y + 13}" text-anchor="end">{html.escape(label)}</text>',
                f'<rect x="{LEFT + min(width, 0)}" y="{y + 1}" width="{abs(width)}" height="16" fill="#2a6f97"/>',
                f'<text x="{LEFT + max(width, 0) + 5}" y="{y + 13}">{factor}×</text>']
    write_svg('benchmarks.svg', bottom + 12, 'How many times better than Apache Kafka 4.4 (log scale)', svg)


if __name__ == '__main__':
    draw_factors((DOCS / 'trust/benchmarks.md').read_text())
