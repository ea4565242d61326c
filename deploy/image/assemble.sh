#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Completes the image's root directory around the installed programs: a shell, their libraries, a user and the data directories.
set -euo pipefail
root=$1 here=$(dirname "$0")

mkdir -p "$root"/{usr/lib,usr/lib64,etc/kafka/secrets,mnt/shared/config,opt/kafka/bin,opt/bitnami,var/lib/dpkg/status.d}
for dir in bin lib lib64; do ln -s "usr/$dir" "$root/$dir"; done

# The programs name the libraries that they load with dlopen as strings, like those that they link.
mapfile -t libraries < <(strings "$root"/usr/bin/kraft-* | grep -xE 'lib[a-z0-9-]+\.so\.[0-9]+' | sort -u | sed "s|^|/lib/$(gcc -print-multiarch)/|")

# Each file comes with its package's licence and version, which vulnerability scanners read.
describe() {
    dpkg -s "$1" >"$root/var/lib/dpkg/status.d/$1"
    install -D -m 644 "/usr/share/doc/$1/copyright" "$root/usr/share/doc/$1/copyright"
}
describe libsnappy-dev # linked statically
shell=(/bin/bash /bin/busybox /bin/nc /usr/bin/getent)
for file in "${shell[@]}" "${libraries[@]}" $(ldd "${shell[@]}" "${libraries[@]}" "$root"/usr/bin/kraft-* | grep -o '/[^ ]*\.so[^ :]*' | sort -u); do
    install -D "$file" "$root$file"
    real=$(realpath "$file")
    package=$({ dpkg -S "$real" 2>/dev/null || dpkg -S "${real#/usr}"; } | tail -1 | cut -d: -f1)
    describe "$package"
done
for applet in $(busybox --list); do [ -e "$root/usr/bin/$applet" ] || ln -s busybox "$root/usr/bin/$applet"; done
cp -r /usr/share/common-licenses "$root/usr/share/"
install -D -m 644 /etc/ssl/certs/ca-certificates.crt "$root/etc/ssl/certs/ca-certificates.crt"
mkdir -p "$root/usr/lib/ssl" && cp -d /usr/lib/ssl/{cert.pem,certs} "$root/usr/lib/ssl/"
cp -r --parents /usr/lib/*/ossl-modules "$root" # the ciphers of older PKCS12 files
cp -L /etc/os-release "$root/etc/"
install -D -m 644 LICENSE "$root/usr/share/doc/kraft/copyright"

install -D "$here/run.sh" "$root/etc/kafka/docker/run"
install "$here/kafka-tool.sh" "$root/opt/kafka/bin/"
for tool in topics broker-api-versions cluster metadata-quorum console-producer console-consumer; do
    ln -s kafka-tool.sh "$root/opt/kafka/bin/kafka-$tool.sh"
    ln -s kafka-tool.sh "$root/opt/kafka/bin/kafka-$tool"
done
ln -s ../kafka "$root/opt/bitnami/kafka"

# uid 1000 is the user of Apache's image; group 0 owns the volumes of Bitnami's.
printf '%s\n' root:x:0:0::/:/bin/bash appuser:x:1000:1000::/tmp:/bin/bash >"$root/etc/passwd"
printf '%s\n' root:x:0:appuser appuser:x:1000: >"$root/etc/group"
echo 'hosts: files dns' >"$root/etc/nsswitch.conf"

# A new named volume takes the mode of the directory it is mounted on, so these work for any uid.
install -d -m 1777 "$root/tmp"
install -d -m 777 "$root"/{var/lib/kafka{,/data},bitnami{,/kafka{,/data}},tmp/kafka-logs,tmp/kraft-{combined,broker,controller}-logs}
