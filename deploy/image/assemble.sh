#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Completes the image's root directory around the installed programs: a shell, their libraries, a user and the data directories.
set -euo pipefail
root=$1 here=$(dirname "$0")

mkdir -p "$root"/{usr/lib,usr/lib64,etc/kafka/secrets,mnt/shared/config,opt/kafka/bin,opt/bitnami,var/lib/dpkg/status.d}
for dir in bin lib lib64; do ln -s "usr/$dir" "$root/$dir"; done

. "$here/../libraries.sh"

# Each file comes with its package's licence and version, which vulnerability scanners read.
describe() { # describe PACKAGE [ROOT], with its control fields on standard input
    cat >"$root/var/lib/dpkg/status.d/$1"
    install -D -m 644 "${2:-}/usr/share/doc/$1/copyright" "$root/usr/share/doc/$1/copyright"
}

# Another architecture's build of a program cannot be installed beside this machine's, so it is unpacked. Its libraries can.
foreign_packages=(openssl-provider-legacy) # apt would let this machine's stand in for it
add_foreign_program() { # add_foreign_program FILE PACKAGE
    local work library
    work=$(mktemp -d)
    (cd "$work" && apt-get download -qq -o APT::Sandbox::User=root "$2:$arch")
    dpkg-deb -x "$work"/*.deb "$work"
    install -D "$work$(realpath "$1")" "$root$1"
    dpkg-deb -f "$work"/*.deb | sed '1a Status: install ok installed' | describe "$2" "$work"
    for library in $(dpkg-deb -f "$work"/*.deb Pre-Depends Depends | grep -oE ' lib[^ ,]+'); do foreign_packages+=("$library"); done
    rm -r "$work"
}

shell=(/bin/bash /bin/busybox /bin/nc /usr/bin/getent /usr/bin/jq /usr/bin/openssl)
for file in "${shell[@]}"; do
    package=$(packages_of "$file")
    if [ ${#emulator[@]} = 0 ]; then
        install -D "$file" "$root$file"
        dpkg -s "$package" | describe "$package"
    else
        add_foreign_program "$file" "$package"
    fi
done
[ ${#emulator[@]} = 0 ] || apt-get install -y -qq --no-install-recommends "${foreign_packages[@]/%/:$arch}"
libraries=$(needed_libraries "$root"/usr/bin/*)
# shellcheck disable=SC2046,SC2086
packages=$(packages_of $libraries "/usr/lib/$multiarch/ossl-modules/legacy.so" $(static_libraries "$libraries"))
for file in $libraries; do install -D "$file" "$root$file"; done
for package in $packages; do dpkg -s "$package" | describe "${package%:*}"; done
applets=$("${emulator[@]}" "$root/usr/bin/busybox" --list)
for applet in $applets; do [ -e "$root/usr/bin/$applet" ] || ln -s busybox "$root/usr/bin/$applet"; done
cp -r /usr/share/common-licenses "$root/usr/share/"
install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs/ca-certificates.crt"
dpkg -s ca-certificates | describe ca-certificates
mkdir -p "$root/usr/lib/ssl" && cp -d /usr/lib/ssl/{cert.pem,certs} "$root/usr/lib/ssl/"
cp -r --parents "/usr/lib/$multiarch/ossl-modules" "$root" # the ciphers of older PKCS12 files
cp -L /etc/os-release "$root/etc/"
install -D -m 644 LICENSE "$root/usr/share/doc/kraft/copyright"

scripts=/usr/lib/kraft
mkdir -p "$root$scripts"
cp -r "$here"/{run,kafka-tool,settings,bitnami,confluent,create-topics,zookeeper}.sh "$here/scripts" "$root$scripts/"
link() { mkdir -p "$root${2%/*}" && ln -s "$1" "$root$2"; } # link TARGET PATH

# The start scripts of Apache's, Confluent's, Bitnami's and wurstmeister's images.
for path in /etc/kafka/docker/run /etc/confluent/docker/{run,launch} /opt/bitnami/scripts/kafka/run.sh /run.sh /usr/bin/start-kafka.sh; do
    link $scripts/run.sh "$path"
done
for path in /opt/bitnami/scripts/kafka/entrypoint.sh /entrypoint.sh /__cacert_entrypoint.sh; do link /usr/lib/kraft/entrypoint.sh "$path"; done
printf '#!/bin/sh\nexec "$@"\n' | install /dev/stdin "$root$scripts/entrypoint.sh"
# Many files edit or call these steps before the start. The run script does their work, and runs what is appended to Confluent's.
for path in /etc/confluent/docker/{bash-config,configure,ensure} /opt/bitnami/scripts/kafka/setup.sh; do
    printf '#!/bin/bash\nset -e\n' | install -D -m 777 /dev/stdin "$root$path"
done
chmod 777 "$root/etc/confluent/docker"
install -m 666 /dev/null "$root/zookeeper.properties" # Testcontainers writes it in the working directory

for tool in $(cd "$here/scripts" && basename -s .sh kafka-*.sh zookeeper-*.sh && sed '/^#/d; s/ .*//' others.txt); do
    for path in {/usr/bin,/opt/kafka/bin}/"$tool"{,.sh}; do link $scripts/kafka-tool.sh "$path"; done
done
link $scripts/kafka-tool.sh /usr/bin/cub
link $scripts/kafka-tool.sh /usr/bin/ub
ln -s ../kafka "$root/opt/bitnami/kafka"

# uid 1000 is the user of Apache's image; group 0 owns the volumes of Bitnami's.
printf '%s\n' root:x:0:0::/:/bin/bash appuser:x:1000:1000::/tmp:/bin/bash >"$root/etc/passwd"
printf '%s\n' root:x:0:appuser appuser:x:1000: >"$root/etc/group"
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"

# A new named volume takes the mode of the directory it is mounted on, so these work for any uid.
install -d -m 1777 "$root/tmp"
install -d -m 777 "$root"/{kafka,opt/kafka{,/config},var/lib/kafka{,/data},bitnami{,/kafka{,/data}},tmp/kafka-logs,tmp/kraft-{combined,broker,controller}-logs}
