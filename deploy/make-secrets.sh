#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Makes a private certificate authority and a certificate for each node. Run it again to renew the certificates,
# and the authority if it has less than two years left.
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

public_key() { openssl x509 -noout -pubkey 2>/dev/null; }

# Prints the certificates of a file that do not have the authority's key. Fails if none has it.
other_authorities() {
    status=1 certificate=
    while IFS= read -r line || [ -n "$line" ]; do
        certificate="$certificate$line
"
        case $line in *'-END CERTIFICATE-'*)
            if [ "$(printf %s "$certificate" | public_key)" = "$authority_key" ]; then status=0; else printf %s "$certificate"; fi
            certificate=
            ;;
        esac
    done <"$1"
    return $status
}

# Puts the first certificate of $2 into the trust store $1, in place of the one with the same key. Authorities that
# an operator has added stay. Fails if the store is one of another authority.
update_trust() {
    others=$(other_authorities "$1") || return 1
    { openssl x509 -in "$2" && printf %s "${others:+$others
}"; } >"$1.new" && chmod a+r "$1.new" && mv "$1.new" "$1" || die "$secrets/$1 cannot be written"
}

# With a new key, renewed nodes would not know the others, and every client would fail at once. So the same name and
# key are signed again: old and new certificates verify under both. Only its issuer can renew an intermediate authority.
renew_authority() {
    ends=$(openssl x509 -in ca.crt -noout -enddate | cut -d= -f2)
    if [ "$(openssl x509 -in ca.crt -noout -subject_hash)" != "$(openssl x509 -in ca.crt -noout -issuer_hash)" ]; then
        echo "$secrets/ca.crt: has the end date $ends; have its issuer renew it" >&2
        return
    fi
    output=$(openssl x509 -in ca.crt -key ca.key -days 3650 -out ca.renewed 2>&1) || die "OpenSSL 3 is needed and failed: $output"
    update_trust ca.crt ca.renewed
    rm ca.renewed
    echo "$secrets/ca.crt: renewed for 3650 days; give it to the clients, whose copy has the end date $ends"
}

verify() { output=$(openssl verify -partial_chain -CAfile ca.crt "$1" 2>&1); }

[ $# -gt 0 ] || set -- kafka-1 kafka-2 kafka-3
for host; do alternative_name "$host" >/dev/null; done
common=DNS:localhost,IP:127.0.0.1${KRAFT_HOST:+,$(alternative_name "$KRAFT_HOST")}
secrets=${KRAFT_SECRETS:-$(dirname "$0")/secrets}
mkdir -p "$secrets"
cd "$secrets"
chmod 700 . # this alone protects the nodes' folders, which a container's user must be able to read

[ -e ca.crt ] || new_certificate -days 3650 -subj '/CN=Kraft cluster CA' -addext keyUsage=critical,keyCertSign -keyout ca.key -out ca.crt
chmod a+r ca.crt
authority_key=$(openssl pkey -in ca.key -pubout 2>/dev/null) && [ "$(public_key <ca.crt)" = "$authority_key" ] ||
    die "$secrets/ca.key is not the key of ca.crt; restore both, or remove both to make a new authority"
openssl x509 -in ca.crt -checkend $((730 * 86400)) >/dev/null || renew_authority

# A running node refuses a new certificate under an expired authority, so the trust stores come first.
for store in */ca.crt; do
    [ ! -e "$store" ] || update_trust "$store" ca.crt || :
done

for host; do
    names=$(alternative_name "$host"),$common
    mkdir -p "$host"
    new_certificate -days 365 -CA ca.crt -CAkey ca.key -subj "/OU=kraft-nodes/CN=$(printf %.64s "$host")" -addext "subjectAltName=$names" \
        -addext basicConstraints=critical,CA:FALSE -addext extendedKeyUsage=serverAuth,clientAuth -keyout "$host/new.pem" -out "$host/new.pem"
    verify "$host/new.pem" || { rm "$host/new.pem"; die "$secrets/ca.crt cannot issue a valid certificate: $output"; }
    if [ ! -e "$host/ca.crt" ] || ! other_authorities "$host/ca.crt" >/dev/null; then
        [ ! -e "$host/ca.crt" ] || echo "$secrets/$host/ca.crt: a new authority; stop all nodes before you start one with it, and give it to the clients"
        cp ca.crt "$host/ca.crt.new"
        chmod a+r "$host/ca.crt.new"
        mv "$host/ca.crt.new" "$host/ca.crt"
    fi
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

unusable=
for store in */node.pem; do
    verify "$store" || unusable="$unusable ${store%/*}"
done
[ -z "$unusable" ] || die "these hosts have a certificate that has expired or is of another authority:$unusable; name them too, or remove their folders"
