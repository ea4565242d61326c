# SPDX-License-Identifier: Apache-2.0
# A base on which deploy/Dockerfile cross-compiles for arm64: an x86-64 Debian with the compiler, qemu-user and arm64's libraries.
FROM debian:trixie-slim
COPY packages.txt /cross/
RUN dpkg --add-architecture arm64 && apt-get update && \
    apt-get install -y --no-install-recommends crossbuild-essential-arm64 qemu-user-static \
        $(awk '!/^#/ && $3 ~ /^library:/ { print $1 ":arm64" }' /cross/packages.txt)
COPY arm64/cross.ini /cross/
RUN printf "[constants]\nsysroot = '/'\n" >/cross/sysroot.ini
ENV DEB_HOST_ARCH=arm64 MESON_OPTIONS="--cross-file /cross/sysroot.ini --cross-file /cross/cross.ini"
