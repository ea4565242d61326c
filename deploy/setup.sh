#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Installs what Kraft needs: `setup.sh build` to build and run it, `setup.sh basic-test` for tests/run.sh, `setup.sh test` for all that CI
# runs, and `setup.sh extended` for the optional tests too. `setup.sh package` is for the Debian package, and `setup.sh arm64` for tests/arm64.sh.
# `setup.sh site` is for tools/site/build.sh.
#
# It works wherever apt offers the versions in packages.txt, and then needs root or sudo. On other systems it installs nothing
# and lists what a build lacks. Safe to run again: what is there already is left alone.
set -eu

say() { printf '%s\n' "setup: $*"; }
die() { printf '%s\n' "setup: $*" >&2; exit 1; }

case $#:${1:-} in
1:build | 1:package | 1:basic-test | 1:test | 1:extended | 1:arm64 | 1:site) ;;
*) die "usage: setup.sh build|package|basic-test|test|extended|arm64|site" ;;
esac
table=$(sed '/^#/d' "$(dirname "$0")/packages.txt")

have() { command -v "$1" >/dev/null 2>&1; }
column() { printf '%s\n' "$table" | awk -v name="$1" -v n="$2" '$1 == name && $n != "-" { print $n }'; } # column PACKAGE N
oldest() { column "$1" 2; }

is_new_enough() { # is_new_enough PACKAGE VERSION
    set -- "$(oldest "$1")" "${2#*:}"
    [ -n "$2" ] && [ "$(printf '%s\n' "$1" "$2" | sort -V | head -1)" = "$1" ]
}

found_version() { # of the command or library that a package stands for; empty without it
    probe=$(column "$1" 3)
    case $probe in
    library:*) pkg-config --modversion "${probe#*:}" 2>/dev/null || true ;;
    command:*) ! have "${probe#*:}" || { "${probe#*:}" --version 2>&1 | grep -oE '[0-9]+(\.[0-9]+)+' || echo 0; } | head -1 ;;
    esac
}

# Ends with the message and the list in $lacking.
die_of_lack() {
    case $lacking in *libraft*) lacking="$lacking
libraft 0.22 is the fork cowsql/raft (https://github.com/cowsql/raft); canonical/raft has no such version." ;; esac
    die "$1:$lacking"
}

list_what_is_missing() {
    case $(ldd --version 2>&1) in
    musl*) die "the source needs glibc, and this system has musl. Use the tarball, which brings its own C library: deploy/tarball.sh --docker builds it" ;;
    esac
    lacking=
    for package in $(printf '%s\n' "$table" | awk '$3 != "-" { print $1 }'); do
        version=$(found_version "$package") needed=$(oldest "$package")
        is_new_enough "$package" "$version" || lacking="$lacking
  $(column "$package" 3 | tr : ' ')${needed:+ $needed or later}${version:+, but this system has $version} (Debian's $package)"
    done
    have pkg-config || lacking="$lacking
Without pkg-config, no library can be found."
    [ -z "$lacking" ] || die_of_lack "this system has no apt, so nothing was installed. Install these, the libraries with their headers"
    [ "$1" = build ] || say "this system has no apt. The build has what it needs; install the other tools that this script names yourself."
}

if ! have apt-get || ! have dpkg-query; then
    list_what_is_missing "$1"
    exit 0
fi

is_installed() {
    version=$(dpkg-query -W -f '${Status} ${Version}\n' "$1" 2>/dev/null | sed -n 's/^.* ok installed //p' | head -1)
    is_new_enough "$1" "$version" && return
    # A library or meson may come from another package, or from source.
    case $(column "$1" 3) in library:* | command:meson) is_new_enough "$1" "$(found_version "$1")" ;; *) false ;; esac
}

as_root() { if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo "$@"; fi; }

apt() {
    output=$(as_root env DEBIAN_FRONTEND=noninteractive apt-get "$@" 2>&1) && return
    printf '%s\n' "$output" | tail -15 >&2
    return 1
}

# One call for all missing packages: without a package cache, as in slim images, each call takes seconds.
# shellcheck disable=SC2086
read_candidates() { candidates=$(LC_ALL=C apt-cache policy $missing | awk '/^[^ ]/ { name = $1; sub(/:.*/, "", name) } $1 == "Candidate:" && $2 != "(none)" { print name, $2 }'); }
candidate() { printf '%s\n' "$candidates" | awk -v name="$1" '$1 == name { print $2; exit }'; }
offered() { apt-cache madison "$1" | awk '$NF == "Packages" { print $3 }'; } # newest first

request() { # the argument that makes apt install a good version of this package; empty if there is none
    if is_new_enough "$1" "$(candidate "$1")"; then
        echo "$1"
    elif version=$(offered "$1" | head -1) && is_new_enough "$1" "$version"; then
        echo "$1=$version"
    fi
}

# Debian 12 has a safe libraft only in its backports. The mirror is the one that apt uses already, and apt takes nothing
# from backports unless it is asked to.
try_backports() { # try_backports PACKAGE
    # shellcheck disable=SC2016,SC2046
    set -- "$1" $(apt-get indextargets --format '$(REPO_URI) $(CODENAME)' 'Identifier: Packages' 'Origin: Debian' | awk '$2 !~ /-/ { print; exit }')
    [ $# -eq 3 ] || return 0
    eval "$(apt-config shell lists Dir::Etc::sourceparts/d)"
    list=${lists:?}$3-backports.list
    [ ! -e "$list" ] || return 0
    printf 'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] %s %s-backports main\n' "$2" "$3" | as_root tee "$list" >/dev/null
    say "looking for $1 in $3-backports"
    if apt update -qq && read_candidates && [ -n "$(request "$1")" ]; then say "added $list for $1"; else as_root rm "$list"; fi
}

install_packages() {
    missing='' requests='' lacking=''
    for package; do is_installed "$package" || missing="$missing $package"; done
    [ -n "$missing" ] || return 0
    [ "$(id -u)" -eq 0 ] || have sudo || die "these packages are missing:$missing. Run this script as root, or install sudo"
    say "installing:$missing"
    [ -n "${updated:-}" ] || apt update -qq || die "apt-get update failed (see above); is the mirror reachable?"
    updated=yes
    read_candidates
    for package in $missing; do
        wanted=$(request "$package")
        [ -n "$wanted" ] || { try_backports "$package" && wanted=$(request "$package"); }
        requests="$requests $wanted"
        [ -z "$wanted" ] || continue
        needed=$(oldest "$package") version=$(offered "$package" | head -1)
        lacking="$lacking
  $package${needed:+ $needed or later}: apt offers ${version:-none}"
    done
    [ -z "$lacking" ] || die_of_lack "nothing was installed, because this system's packages lack"
    # Java's packages fail on images without manual pages, for want of this folder.
    case $requests in *jdk*) as_root mkdir -p /usr/share/man/man1 ;; esac
    # shellcheck disable=SC2086
    as_root env DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends $requests || die "apt-get install failed (see above)"
    say "done"
}

packages=$(printf '%s\n' "$table" | awk '{ print $1 }')
case $1 in
site) packages=python3-venv ;;
package) packages="$packages debhelper" ;;
arm64) packages="$packages gcc-aarch64-linux-gnu g++-aarch64-linux-gnu qemu-user-static kcat zstd" ;;
basic-test | test | extended) packages="$packages kcat zstd e2fsprogs strace iproute2 python3-venv git nftables openssl util-linux faketime jq" ;;
esac
case $1 in
test | extended)
    packages="$packages ccache clang clang-tidy valgrind default-jdk-headless maven busybox
      protobuf-compiler libprotobuf-dev krb5-kdc krb5-admin-server krb5-user libsasl2-modules-gssapi-mit"
    have initdb || packages="$packages postgresql"
    have go || packages="$packages golang-go"
    ;;
esac
if [ "$1" = extended ]; then
    packages="$packages prometheus chromium-driver python3-dev"
    have npm || packages="$packages nodejs npm"
fi
# shellcheck disable=SC2086
install_packages $packages
case $1 in test | extended) install_packages "libclang-rt-$(clang -dumpversion | cut -d. -f1)-dev" ;; esac
