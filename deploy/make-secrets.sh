#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Makes a private certificate authority and a certificate for each node. Run it again to renew the certificates.
#
# Usage: make-secrets.sh [HOST...]     (default: the nodes of compose.secure.yaml)
#
#   KRAFT_SECRETS   where the files go (default: "secrets" beside this script)
#   KRAFT_HOST      one more name or IP address for every certificate
set -eu
umask 077

die() { printf 'make-secrets.sh: %s\n' "$*" >&2; exit 1; }

alternative_name() {
    case $1 in
    *[!0-9A-Za-z.:_-]* | [.-]* | '') die "'$1' is not a host name or an IP address; usage: make-secrets.sh [HOST...]" ;;
    *:*) echo "IP:$1" ;;
    *[!0-9.]*) echo "DNS:$1" ;;
    *) echo "IP:$1" ;;
    esac
}

new_certificate() {
    output=$(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc "$@" 2>&1) || die "OpenSSL 3 is needed and failed: $output"
}

[ $# -gt 0 ] || set -- kafka-1 kafka-2 kafka-3
for host; do alternative_name "$host" >/dev/null; done
common=DNS:localhost,IP:127.0.0.1${KRAFT_HOST:+,$(alternative_name "$KRAFT_HOST")}
secrets=${KRAFT_SECRETS:-$(dirname "$0")/secrets}
mkdir -p "$secrets"
cd "$secrets"
chmod 700 . # this alone protects the nodes' folders, which a container's user must be able to read

[ -e ca.crt ] || new_certificate -days 3650 -subj '/CN=Kraft cluster CA' -addext keyUsage=critical,keyCertSign -keyout ca.key -out ca.crt
chmod a+r ca.crt

for host; do
    names=$(alternative_name "$host"),$common
    mkdir -p "$host"
    new_certificate -days 365 -CA ca.crt -CAkey ca.key -subj "/OU=kraft-nodes/CN=$(printf %.64s "$host")" -addext "subjectAltName=$names" \
        -addext basicConstraints=critical,CA:FALSE -addext extendedKeyUsage=serverAuth,clientAuth -keyout "$host/new.pem" -out "$host/new.pem"
    [ -e "$host/ca.crt" ] || cp ca.crt "$host/"
    cat >"$host/admin.properties" <<END
security.protocol=SSL
ssl.keystore.type=PEM
ssl.keystore.location=/etc/kafka/secrets/node.pem
ssl.truststore.type=PEM
ssl.truststore.location=/etc/kafka/secrets/ca.crt
END
    chmod -R a+rX "$host"
    mv "$host/new.pem" "$host/node.pem" # a running node never sees half a file
    echo "$secrets/$host/node.pem: valid for 365 days for $names"
done
