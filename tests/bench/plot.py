#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Draws docs/benchmarks.svg from the rows of docs/benchmarks.md that end in a factor, such as "2.5×"."""
import html
import math
import re
from pathlib import Path

DOCS = Path(__file__).resolve().parents[2] / 'docs'
LEFT, DECADE, ROW, TOP = 430, 130, 22, 56  # pixels


def main():
    rows = re.findall(r'^\| \w+ \| ([^|]+) \|.*\| ([\d.]+)× \|$', (DOCS / 'benchmarks.md').read_text(), re.M)
    bottom = TOP + ROW * len(rows)
    svg = [f'<svg xmlns="http://www.w3.org/2000/svg" width="880" height="{bottom + 12}" font-family="sans-serif" font-size="12">',
           '<!-- SPDX-License-Identifier: Apache-2.0 -->',
           '<rect width="100%" height="100%" fill="white"/>',
           '<text x="12" y="22" font-size="14" font-weight="bold">How many times better than Apache Kafka 4.4 (log scale)</text>']
    for power in range(4):
        x = LEFT + DECADE * power
        svg += [f'<path d="M{x} {TOP - 4}V{bottom}" stroke="#ccc"/>', f'<text x="{x}" y="{TOP - 10}" text-anchor="middle">{10 ** power}×</text>']
    for i, (label, factor) in enumerate(rows):
        y, width = TOP + ROW * i, round(DECADE * math.log10(float(factor)))
        svg += [f'<text x="{LEFT - 30}" y="{y + 13}" text-anchor="end">{html.escape(label)}</text>',
                f'<rect x="{LEFT + min(width, 0)}" y="{y + 1}" width="{abs(width)}" height="16" fill="#2a6f97"/>',
                f'<text x="{LEFT + max(width, 0) + 5}" y="{y + 13}">{factor}×</text>']
    (DOCS / 'benchmarks.svg').write_text('\n'.join([*svg, '</svg>\n']))


if __name__ == '__main__':
    main()
