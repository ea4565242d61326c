#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Builds build-tarball/kraft-VERSION-linux-ARCH.tar.gz, which runs from any directory on any Linux, and prints its path.
#
#   deploy/tarball.sh                 on Debian or a derivative; it installs the build dependencies if they are missing
#   deploy/tarball.sh --docker        on any system with Docker
#   deploy/tarball.sh --from BUILD    from a meson directory that is already set up
#
# KRAFT_TARBALL_DIR names another directory for the result.
set -euo pipefail
die() { printf 'tarball: %s\n' "$*" >&2; exit 1; }

case $#:${1:-} in
0: | 1:--docker) build='' ;;
2:--from) build=$(realpath -e -- "$2") ;;
1:-h | 1:--help) sed -n '3,9s/^# \{0,1\}//p' "$0" && exit 0 ;;
*) echo "tarball: cannot understand '$*'; see deploy/tarball.sh --help" >&2 && exit 2 ;;
esac
out=$(realpath -m -- "${KRAFT_TARBALL_DIR:-$(dirname "$0")/../build-tarball}")
cd "$(dirname "$0")/.."
mkdir -p "$out"

# The image's build stage has the compiled tree. Streams instead of mounts also suit rootless and remote engines.
if [ "${1:-}" = --docker ]; then
    docker build --target build -t kraft-build -f deploy/Dockerfile . >&2
    # shellcheck disable=SC2016
    name=$(tar -c --exclude=secrets README.md SECURITY.md docs deploy | docker run --rm -i kraft-build \
        sh -ec 'tar -x; file=$(deploy/tarball.sh --from build); tar -C build-tarball -c "${file##*/}"' | tar -xv --no-same-owner -C "$out")
    echo "$out/$name"
    exit
fi

command -v dpkg >/dev/null || die "the libraries' licences are taken from Debian's packages. On this system, use deploy/tarball.sh --docker."
if [ -z "$build" ]; then
    build=$out/meson
    deploy/setup.sh build >&2
    [ -e "$build/build.ninja" ] || meson setup "$build" -Dtests=false -Ddebug=false -Dwerror=false >&2
    ninja -C "$build" tools/kraft-{server,format,admin,dump} >&2
fi
. deploy/libraries.sh
name=kraft-$(sed -n "s/^  version: '\(.*\)',\$/\1/p" meson.build)-linux-${multiarch%%-*}
top=$out/$name
rm -rf "$top"
mkdir -p "$top"/{bin,lib/ossl-modules,libexec/loader,share/{licenses,man/man1,bash-completion/completions,zsh/site-functions,fish/vendor_completions.d,examples}}

for program in kraft-{server,format,admin,dump}; do
    install_stripped "$build/tools/$program" "$top/libexec/"
    install deploy/launcher.sh "$top/bin/$program"
    command=("${emulator[@]}" "$build/tools/$program")
    "${command[@]}" --help=man >"$top/share/man/man1/$program.1"
    "${command[@]}" --help=bash >"$top/share/bash-completion/completions/$program"
    "${command[@]}" --help=zsh >"$top/share/zsh/site-functions/_$program"
    "${command[@]}" --help=fish >"$top/share/fish/vendor_completions.d/$program.fish"
done

legacy=/usr/lib/$multiarch/ossl-modules/legacy.so # the ciphers of older PKCS12 files
libraries=$(needed_libraries "$top"/libexec/kraft-*) || die "a library is missing (see above)"
archives=$(static_libraries "$libraries")
# shellcheck disable=SC2086
packages=$(packages_of $libraries "$legacy" $archives) || die "use deploy/tarball.sh --docker"
for file in $libraries; do install "$file" "$top/lib/"; done
install "$legacy" "$top/lib/ossl-modules/"
for program in "$top"/bin/*; do ln "$top"/lib/ld-linux*.so* "$top/libexec/loader/${program##*/}"; done

{
    # shellcheck disable=SC1091
    echo "The libraries are unmodified files of $(. /etc/os-release && echo "$PRETTY_NAME"), which publishes their source packages."
    echo "A release of Kraft has those sources beside this tarball, in ${name%-linux-*}-debian-sources.tar."
    echo "To use another build of a library in lib/, replace its file."
    # shellcheck disable=SC2086
    echo "These are linked into the programs, so build Kraft from its source to replace them: $(basename -a -s .a $archives | xargs)"
    printf '\npackage\tversion\tsource package\n'
    # shellcheck disable=SC2086
    package_rows $packages
} >"$top/share/licenses/README"
for package in $packages; do cp "/usr/share/doc/${package%:*}/copyright" "$top/share/licenses/${package%:*}"; done
cp -r /usr/share/common-licenses "$top/share/licenses/common" # the texts that those files refer to
cp -r LICENSE README.md SECURITY.md docs "$top/"
cp -r deploy/config/* deploy/monitoring deploy/make-secrets.sh "$top/share/examples/"
sed 's|@bindir@|/opt/kraft/bin|g; s|@name@|server|g' deploy/systemd/kraft.service.in >"$top/share/examples/kraft.service"
cp deploy/systemd/{sysusers,tmpfiles}.conf "$top/share/examples/"

chmod -R a+rX "$top"
tar -C "$out" --owner=0 --group=0 --sort=name -czf "$top.tar.gz" "$name"
rm -rf "$top"
echo "$top.tar.gz"
