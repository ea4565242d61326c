#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# Installs, runs, upgrades, removes and purges a Debian package. Run it as root on a disposable machine with systemd.
set -euo pipefail
package=$(realpath "${1:?usage: tests/package.sh kraft-server_VERSION.deb}")
if [ -e /var/lib/kraft ] || [ -e /etc/kraft ] || [ ! -d /run/systemd/system ]; then
    echo "This test needs a machine that runs systemd and has no Kraft data or configuration." >&2
    exit 2
fi
trap 'echo "FAILED: $BASH_COMMAND" >&2; journalctl -n 30 -u "kraft*" >&2' ERR
set -E
cd /
export DEBIAN_FRONTEND=noninteractive KRAFT_BOOTSTRAP_SERVER=127.0.0.1:9092

format() { runuser -u kraft -- kraft-format --config "/etc/kraft/$1.properties" --cluster-id test "${@:2}"; }
property() { systemctl show --value --property "$2" "$1"; }
check_records() { kraft-admin consume --topic orders --from-beginning --exit-eof | cmp - <(seq 100000); }

apt-get install -y -qq --no-install-recommends "$package"
[ "$(property kraft ActiveState) $(property kraft UnitFileState)" = "inactive disabled" ]
[ "$(stat -c '%a %U:%G' /etc/kraft /var/lib/kraft | xargs)" = "750 root:kraft 750 kraft:kraft" ]
dpkg -L kraft-server | grep -c 'man1/kraft-\|completions/kraft-' | grep -x 8
dpkg -L kraft-server | grep -c '/alerts.yml$\|/dashboard.json$\|/make-secrets.sh$\|/SECURITY.md$' | grep -x 4

format server --standalone
systemctl enable --now kraft
[ "$(property kraft StatusText)" = Serving ]
(exec 3<>/dev/tcp/127.0.0.1/9404 && printf 'GET /livez HTTP/1.0\r\n\r\n' >&3 && grep ' 200 ' <&3)

cat >/etc/kraft/second.properties <<END
process.roles=broker
node.id=2
listeners=PLAINTEXT://127.0.0.1:9094
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=127.0.0.1:9093
log.dirs=/var/lib/kraft/second
END
format second
systemctl enable --now kraft@second
kraft-admin topics create --topic orders --replication-factor 2
seq 100000 | kraft-admin produce --topic orders --compression zstd
check_records

[ "$(property kraft-backup.timer ActiveState) $(property kraft-backup.timer UnitFileState)" = "inactive disabled" ]
echo LOCATION=/var/lib/kraft/backup >/etc/default/kraft-backup
systemctl start kraft-backup
rm /etc/default/kraft-backup
kraft-admin backup verify /var/lib/kraft/backup

# Neither a reload nor an upgrade restarts the node.
pid=$(property kraft MainPID)
systemctl reload kraft
dpkg -i "$package"
[ "$(property kraft MainPID)" = "$pid" ]
systemctl restart kraft
check_records

dpkg --remove kraft-server
[ "$(property kraft MainPID) $(property kraft@second MainPID)" = "0 0" ]
[ -e /var/lib/kraft/server/meta.properties ]
rm /etc/kraft/second.properties
said=$(dpkg --purge kraft-server)
[[ $said == *'records stay in /var/lib/kraft'* ]]
[ -e /var/lib/kraft/server/meta.properties ]
rm -r /var/lib/kraft
echo "The package works."
