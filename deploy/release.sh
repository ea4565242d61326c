#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Makes the files of a release from the checked-out commit, and pushes nothing.
#
#   deploy/release.sh [DIRECTORY]     DIRECTORY must be new or empty (default: build-release/ in this tree)
#
# For amd64 and arm64: a tarball, a Debian package and an image. Once: the source, the manual's site, the Helm chart, libraries.tsv, the sources
# of those libraries and SHA256SUMS.
# It needs git, Python 3.11 with access to PyPI, and Docker with BuildKit on x86-64 Linux. arm64 is cross-compiled.
set -euo pipefail
say() { printf 'release: %s\n' "$*" >&2; }
die() { say "$*"; exit 1; }

case $#:${1:-} in
1:-h | 1:--help) sed -n '3,9s/^# \{0,1\}//p' "$0" && exit 0 ;;
0: | 1:[!-]*) out=$(realpath -m -- "${1:-$(dirname "$0")/../build-release}") ;;
*) say "cannot understand '$*'; see deploy/release.sh --help" && exit 2 ;;
esac
cd "$(dirname "$0")/.."
version=$(sed -n "s/^  version: '\(.*\)',\$/\1/p" meson.build)
name=kraft-$version

[ -e .git ] || die "this tree is no git clone, and a release is made from a commit"
changes=$(git status --porcelain)
[ -z "$changes" ] || die "a release is made from a commit. Commit or remove these changes first:"$'\n'"$changes"
[ "$(grep -cxE "(version|appVersion): $version" deploy/helm/kraft/Chart.yaml)" = 2 ] ||
    die "set version and appVersion in deploy/helm/kraft/Chart.yaml to $version"
grep -qF "newTag: $version}" deploy/kubernetes/kustomization.yaml || die "set newTag in deploy/kubernetes/kustomization.yaml to $version"
grep -qF "image.version=\"$version\"" deploy/Dockerfile || die "set org.opencontainers.image.version in deploy/Dockerfile to $version"
[ ! -e "$out" ] || [ -z "$(ls -A "$out")" ] || die "$out is not empty. Remove it, or name another directory."
engine=$(docker version --format '{{.Server.Os}}/{{.Server.Arch}}') || die "no Docker engine answers"
[ "$engine" = linux/amd64 ] || die "the Docker engine runs on $engine. Use one on linux/amd64."

# The directory appears only when the release is whole.
mkdir -p "${out%/*}/"
work=$(mktemp -d "$out.partial.XXXXXX")
trap 'rm -rf "$work"' EXIT
files=$work/files tree=$work/$name
mkdir "$files"
stamp=$(git log -1 --format=%ct)
labels=(--label=org.opencontainers.image.{revision="$(git rev-parse HEAD)",created="$(git log -1 --format=%cI)"})
git -c tar.umask=022 archive --prefix="$name/" -o "$files/$name-source.tar.gz" HEAD
tar -xpzf "$files/$name-source.tar.gz" --no-same-owner -C "$work"

say "building the manual"
tools/site/build.sh "$work/$name-manual" >/dev/null
tar -C "$work" --owner=0 --group=0 --mode=a+rX --sort=name --mtime="@$stamp" -czf "$files/$name-manual.tar.gz" "$name-manual"

# The build stage runs on this machine's platform, whichever the image is for.
sed '/ AS build$/s|^FROM|FROM --platform=linux/amd64|' "$tree/deploy/Dockerfile" >"$work/Dockerfile"

build() { DOCKER_BUILDKIT=1 docker build "$@" >&2; }

make_architecture() { # make_architecture ARCH [BUILD-OPTION...]
    local arch=$1 image=kraft:$version-$1 options=("${@:2}" --build-arg LTO=true -f "$work/Dockerfile")
    say "building for $arch"
    build "${options[@]}" --target build -t "kraft-build:$arch" "$tree"
    build "${options[@]}" --platform "linux/$arch" "${labels[@]}" -t "$image" "$tree"
    [ "$(docker image inspect --format '{{.Architecture}}' "$image")" = "$arch" ] || die "the engine has not marked $image as $arch"
    docker save "$image" | gzip >"$files/$name-image-$arch.tar.gz"
    tar -C "$tree" -c README.md SECURITY.md docs deploy |
        docker run --rm -i -e SOURCE_DATE_EPOCH="$stamp" "kraft-build:$arch" sh -ec 'tar -x; exec deploy/pack.sh' |
        tar -x --no-same-owner -C "$files"
}

make_architecture amd64
build -f "$tree/deploy/arm64/Dockerfile" -t kraft-build:arm64-base "$tree/deploy"
make_architecture arm64 --build-arg BASE=kraft-build:arm64-base

tar -C "$tree/deploy/helm" --owner=0 --group=0 --sort=name -czf "$files/$name.tgz" kraft
cd "$files"
{ printf 'in\tarchitecture\tpackage\tversion\tsource package\n' && cat libraries-*.tsv; } >libraries.tsv
say "fetching Debian's sources"
cut -f5 libraries-*.tsv | docker run --rm -i kraft-build:amd64 bash -c "$(<"$tree/deploy/sources.sh")" >"$name-debian-sources.tar"
rm libraries-*.tsv
sha256sum -- * >"$work/SHA256SUMS"
mv "$work/SHA256SUMS" .
mv -T "$files" "$out"
printf '%s\n' "$out"/*
