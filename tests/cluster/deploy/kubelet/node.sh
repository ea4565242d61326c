#!/bin/bash
# SPDX-License-Identifier: Apache-2.0
# A Kubernetes cluster of one node: node.sh DNS-SECONDS IMAGE-ARCHIVE..., in an empty directory, as the first process of new namespaces.
# Its network has no way out. It writes `kubeconfig`, and `ready` once pods can be scheduled.
set -eu
[ $$ = 1 ] || { echo 'run this under unshare --net --mount --pid --uts --fork --mount-proc' >&2; exit 2; }
ttl=$1 top=$PWD gateway=10.88.0.1 services=10.96.0.0/24
shift
export KUBECONFIG=$top/kubeconfig HOME=$top
unset {HTTP,HTTPS}_PROXY {http,https}_proxy
launch() { "$@" >"$1.log" 2>&1 & }
await() { until "$@" >/dev/null 2>&1; do sleep 1; done; }

hostname node
ip link set lo up
ip link add pods type bridge
ip address add $gateway/24 dev pods
ip link set pods up
ip route add $services dev pods src $gateway
echo 1 >/proc/sys/net/ipv4/ip_forward

mkdir lib log cni sysctl
mount -t tmpfs run /run
mount --bind log /var/log
mount --bind lib /var/lib
mount --make-rshared /var/lib
printf 'nameserver %s\nsearch default.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n' $gateway >resolv.conf
mount --bind resolv.conf /etc/resolv.conf
# The kubelet insists on these values, which no namespace confines. It reads them from files instead.
while read -r name value; do
    echo "$value" >"sysctl/${name##*/}"
    [ ! -e "/proc/sys/$name" ] || mount --bind "sysctl/${name##*/}" "/proc/sys/$name"
done <<END
kernel/keys/root_maxbytes 25000000
kernel/keys/root_maxkeys 1000000
kernel/panic 10
kernel/panic_on_oops 1
vm/overcommit_memory 1
vm/panic_on_oom 0
END

cat >cni/pods.conflist <<END
{"cniVersion": "0.4.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods", "isGateway": true, "hairpinMode": true,
  "ipam": {"type": "host-local", "subnet": "${gateway%.1}.0/24", "routes": [{"dst": "$services"}]}}]}
END
cat >containerd.toml <<END
version = 2
[plugins."io.containerd.grpc.v1.cri"]
disable_apparmor = true
restrict_oom_score_adj = true
sandbox_image = "localhost/sandbox:1"
cni = {bin_dir = "/usr/lib/cni", conf_dir = "$top/cni"}
[plugins."io.containerd.internal.v1.opt"]
path = "/var/lib/opt"
END
cat >kubelet.yaml <<END
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupDriver: cgroupfs
cgroupsPerQOS: false
clusterDNS: [$gateway]
clusterDomain: cluster.local
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
enforceNodeAllocatable: []
evictionHard: {memory.available: 1Mi}
failCgroupV1: false
failSwapOn: false
imageGCHighThresholdPercent: 100
oomScoreAdj: 0
protectKernelDefaults: true
resolvConf: ""
volumePluginDir: /var/lib/volume-plugins
END
cat >Corefile <<END
. {
    bind $gateway
    kubernetes cluster.local {
        kubeconfig $KUBECONFIG
        ttl $ttl
    }
    cache $ttl
}
END
token=$(openssl rand -hex 16)
echo "$token,tester,tester,system:masters" >tokens.csv
openssl genpkey -quiet -algorithm RSA -out accounts.key
kubectl config set-cluster test --server https://127.0.0.1:6443 --insecure-skip-tls-verify
kubectl config set-credentials tester --token "$token"
kubectl config set-context test --cluster test --user tester
kubectl config use-context test

launch containerd --config containerd.toml
launch etcd --data-dir /run/etcd --unsafe-no-fsync
launch kube-apiserver --advertise-address $gateway --cert-dir certificates --etcd-servers http://127.0.0.1:2379 --token-auth-file tokens.csv \
    --authorization-mode RBAC --kubelet-preferred-address-types InternalIP --service-cluster-ip-range $services \
    --service-account-issuer test --service-account-{key,signing-key}-file=accounts.key
await ctr version
for archive; do ctr --namespace k8s.io images import "$archive"; done
await kubectl get --raw /readyz
launch kube-controller-manager --kubeconfig kubeconfig --leader-elect=false --secure-port 0 --service-account-private-key-file accounts.key \
    --root-ca-file certificates/apiserver.crt --flex-volume-plugin-dir /var/lib/volume-plugins --node-monitor-grace-period 10m
launch kube-scheduler --kubeconfig kubeconfig --leader-elect=false --secure-port 0
launch kubelet --kubeconfig kubeconfig --config kubelet.yaml --node-ip $gateway
launch kube-proxy --kubeconfig kubeconfig --cluster-cidr ${gateway%.1}.0/24 --oom-score-adj 0 \
    --conntrack-{max-per-core,tcp-timeout-established,tcp-timeout-close-wait}=0
launch coredns -conf Corefile

for number in {1..20}; do # a deleted claim does not give its volume back
    mkdir "/var/lib/volume-$number"
    cat <<END
---
apiVersion: v1
kind: PersistentVolume
metadata: {name: volume-$number}
spec:
  accessModes: [ReadWriteOnce]
  capacity: {storage: 50Gi}
  local: {path: /var/lib/volume-$number}
  nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}
END
done | kubectl create --validate=false -f -
await kubectl wait --for condition=Ready node/node
await kubectl get serviceaccount default
touch ready
sleep 3600 # in case nobody stops it
