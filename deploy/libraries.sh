# SPDX-License-Identifier: Apache-2.0
# shellcheck shell=bash
# For the image and the tarball: which libraries programs need, and which Debian package a file comes from.
multiarch=$(gcc -print-multiarch)

# needed_libraries PROGRAM...: their paths. Kraft names the libraries that it loads with dlopen as strings, like those that it links.
needed_libraries() {
    local name named=() found
    for name in $(strings "$@" | grep -xE 'lib[a-z0-9_-]+\.so\.[0-9]+' | sort -u); do
        [ ! -e "/lib/$multiarch/$name" ] || named+=("/lib/$multiarch/$name")
    done
    found=$(ldd "$@" "${named[@]}")
    ! grep 'not found' <<<"$found" >&2 || return 1
    { printf '%s\n' "${named[@]}" && grep -E '^\s' <<<"$found" | grep -o '/[^ ]*\.so[^ :]*'; } | sort -u
}

# packages_of FILE...: fails if one is from no package. dpkg knows a file under /usr/lib or under /lib.
packages_of() {
    local files file owners
    mapfile -t files < <(realpath "$@")
    owners=$(dpkg -S "${files[@]}" "${files[@]#/usr}" 2>/dev/null | grep -v '^diversion' || true)
    for file in "${files[@]}"; do
        grep -qF "${file#/usr}" <<<"$owners" || { echo "$file is not from a package, so its licence is unknown" >&2; return 1; }
    done
    cut -d: -f1 <<<"$owners" | sort -u
}
