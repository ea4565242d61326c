# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# For the image and the tarball: which libraries programs need, and which Debian package a file comes from.
# DEB_HOST_ARCH, as in Debian's own tools, names another architecture, whose libraries are installed beside this machine's.
arch=${DEB_HOST_ARCH:-$(dpkg --print-architecture)}
multiarch=$(dpkg-architecture -a"$arch" -qDEB_HOST_MULTIARCH 2>/dev/null)
emulator=()
[ "$arch" = "$(dpkg --print-architecture)" ] || emulator=("qemu-${multiarch%%-*}-static")

install_stripped() { install -s --strip-program="$multiarch-strip" "$@"; }

linked_libraries() { # linked_libraries FILE...: as ldd prints them
    local file
    [ ${#emulator[@]} != 0 ] || { ldd "$@"; return; }
    for file; do "${emulator[@]}" /lib/ld-linux-"${multiarch%%-*}".so.* --list "$file" || return; done
}

# needed_libraries PROGRAM...: their paths. Kraft names the libraries that it loads with dlopen as strings, like those that it links.
needed_libraries() {
    local name named=() found
    for name in $(strings "$@" | grep -xE 'lib[a-z0-9_-]+\.so\.[0-9]+' | sort -u); do
        [ ! -e "/lib/$multiarch/$name" ] || named+=("/lib/$multiarch/$name")
    done
    found=$(linked_libraries "$@" "${named[@]}") || return
    ! grep 'not found' <<<"$found" >&2 || return 1
    { printf '%s\n' "${named[@]}" && grep -E '^\s' <<<"$found" | grep -o '/[^ ]*\.so[^ :]*'; } | sort -u
}

# static_libraries NEEDED-LIBRARIES: the archives that are linked into programs which need those.
static_libraries() {
    echo "/usr/lib/$multiarch/libsnappy.a"
    "$multiarch-gcc" -print-file-name=libstdc++.a
    [[ $1 = */libraft.so* ]] || echo "/usr/lib/$multiarch/libraft.a"
}

# packages_of FILE...: as NAME or NAME:ARCH; fails if one is from no package. dpkg knows a file under /usr/lib or under /lib.
packages_of() {
    local files file owners
    mapfile -t files < <(realpath "$@")
    owners=$(dpkg -S "${files[@]}" "${files[@]#/usr}" 2>/dev/null | grep -v '^diversion' || true)
    for file in "${files[@]}"; do
        grep -qF "${file#/usr}" <<<"$owners" || { echo "$file is not from a package, so its licence is unknown" >&2; return 1; }
    done
    sed 's/[,:] .*//' <<<"$owners" | sort -u
}

# package_rows [OPTION | PACKAGE]...: the name, version and source package of each, with tabs between them.
package_rows() { dpkg-query -W -f '${Package}\t${Version}\t${source:Package}=${source:Version}\n' "$@" | sort -u; }
