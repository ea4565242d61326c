# SPDX-License-Identifier: Apache-2.0
"""Joins the console's HTML, CSS and JavaScript into one page, as a C file with its Content-Security-Policy.

Usage: embed_console.py HTML CSS JS... OUTPUT
"""
import base64
import hashlib
import sys
from pathlib import Path


def digest(text: str) -> str:
    return f"'sha256-{base64.b64encode(hashlib.sha256(text.encode()).digest()).decode()}'"


def main() -> None:
    html, style, *scripts = (Path(name).read_text(encoding='utf-8') for name in sys.argv[1:-1])
    script = '\n'.join(scripts)
    page = html.replace('<style></style>', f'<style>{style}</style>').replace('<script></script>', f'<script>{script}</script>')
    policy = (f"default-src 'none'; script-src {digest(script)}; style-src {digest(style)}; img-src data:; connect-src 'self'; "
              "frame-ancestors 'none'; base-uri 'none'; form-action 'none'; require-trusted-types-for 'script'")
    lines = ''.join('\n"' + ''.join(f'\\{byte:03o}' for byte in line) + '"' for line in page.encode().splitlines(keepends=True))
    Path(sys.argv[-1]).write_text(f'const char console_policy[] = "{policy}";\nconst char console_page[] ={lines};\n')


if __name__ == '__main__':
    main()
