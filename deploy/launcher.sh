#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Starts a program of the tarball with the bundled libraries, wherever the tarball is unpacked. Links to this file work too.
self=$(readlink -f "$0") && top=${self%/bin/*} name=${self##*/}
export OPENSSL_MODULES="$top/lib/ossl-modules"

# The bundled OpenSSL looks for the system's authorities only where Debian keeps them.
for file in /etc/ssl/certs/ca-certificates.crt /etc/pki/tls/certs/ca-bundle.crt /etc/ssl/ca-bundle.pem /etc/ssl/cert.pem; do
    [ -n "${SSL_CERT_FILE:-}" ] || [ ! -r "$file" ] || export SSL_CERT_FILE="$file"
done

# Each program has its own link to the loader, so that ps and pgrep show its name.
# shellcheck disable=SC2016
exec "$top/libexec/loader/$name" --inhibit-cache --library-path '$ORIGIN/../lib' "$top/libexec/$name" "$@"
