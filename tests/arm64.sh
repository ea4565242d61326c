#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# On an x86-64 Debian: builds Kraft for arm64 in build-arm64/ and runs the quick tests under qemu-user. Arguments go to `meson setup`.
# The arm64 libraries are unpacked into build-arm64/sysroot; none is installed on this machine.
set -euo pipefail
cd "$(dirname "$0")/.."
out=$PWD/build-arm64
deploy/setup.sh arm64

make_sysroot() {
    local options=(-qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o "Dir::State=$out/apt" -o "Dir::State::status=$out/apt/status"
        -o "Dir::Cache=$out/apt" -o Debug::NoLocking=true -o APT::Sandbox::User="$(id -un)") raft file
    mkdir -p "$out"/apt/{lists,archives}/partial "$out/sysroot"
    touch "$out/apt/status"
    apt-get "${options[@]}" update
    raft=$(apt-cache "${options[@]}" madison libraft-dev | awk 'NR == 1 { print $3 }') # the newest, which may be a backport
    # shellcheck disable=SC2046
    apt-get "${options[@]}" install --download-only -y --no-install-recommends libc6-dev \
        $(awk '$3 ~ /^library:/ && $1 != "libraft-dev" { print $1 }' deploy/packages.txt) "libraft-dev=$raft"
    for file in "$out"/apt/archives/*.deb; do dpkg -x "$file" "$out/sysroot"; done
    [ -e "$out/sysroot/lib" ] || ln -s usr/lib "$out/sysroot/lib"
    find "$out/sysroot" -type l -lname '/*' | while read -r file; do ln -sfn "$out/sysroot$(readlink "$file")" "$file"; done
    printf "[constants]\nsysroot = '%s'\n" "$out/sysroot" >"$out/sysroot.ini"
}

[ -e "$out/sysroot.ini" ] || make_sysroot
[ -e "$out/meson/build.ninja" ] || meson setup "$out/meson" --cross-file "$out/sysroot.ini" --cross-file deploy/arm64/cross.ini "$@"
ninja -C "$out/meson"
meson test -C "$out/meson" --suite quick --suite slow --no-rebuild --print-errorlogs --timeout-multiplier 30

mkdir -p "$out/tools"
for program in kraft-{server,format,admin,dump}; do
    printf '#!/bin/sh\nexec qemu-aarch64-static -cpu neoverse-n1 -L %q %q "$@"\n' "$out/sysroot" "$out/meson/tools/$program" |
        install /dev/stdin "$out/tools/$program"
done
[ -x build/test-venv/bin/python ] || { echo "Run tests/run.sh --quick once, for the Python packages of the remaining test." >&2; exit 1; }
KRAFT_BUILD=$out build/test-venv/bin/python -m pytest -q -p no:cacheprovider tests/clients/test_smoke.py
