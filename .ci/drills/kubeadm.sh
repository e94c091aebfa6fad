# kubeadm's static pod under a kubelet, with the commands of docs/start/kubeadm.md. The guest is the node cp1. The members cp2 and
# cp3 run on this system, and so does the API server. It uses cp2, since it exits if its many TLS handshakes take too long.
# shellcheck shell=bash disable=SC2034,SC2154 # the harness has the other half of the variables
# shellcheck source=/dev/null
. .ci/drills/kubernetes.sh
go_etcd=${QUORATE_GO_ETCD:-$checkout/artifacts/go-etcd}
# Peers check a connection's source against its certificate, and all members on this system share one source address.
etcd_settings='imageRepository: registry.example/quorate, imageTag: 3.5.0-go, peerCertSANs: [10.0.0.254, 10.0.0.2, 10.0.0.3],
  extraArgs: [{name: heartbeat-interval, value: "500"}, {name: election-timeout, value: "5000"},
    {name: raft-read-timeout, value: 60s}]'

prepare() {
  prepare_node
  .ci/go-etcd "$go_etcd"
  cp "$QUORATE_BIN"/{etcdctl,etcdutl} "$share"
  build_image VERSION "$QUORATE_BIN"
  build_image 3.5.0-go "$go_etcd/next"
}

page() { block "$checkout/docs/start/kubeadm.md" "$@"; }
manual() { # manual HEADING [NUMBER [ASSIGNMENT]]: runs a block of the page on cp1
  local variables commands
  variables=$(page 'Migrate an existing cluster' 2 | grep -v ^etcdctl) && commands=$(page "${@:1:2}") &&
    guest "$variables; export ETCDCTL_{DIAL,COMMAND}_TIMEOUT=1m; set -x; ${3:+$3; }$commands" &>> "$work/manual.log"
}
member() { # member NUMBER ARGUMENT...
  local pki=$work/plane/etc/kubernetes/pki/etcd
  etcdctl --endpoints "https://10.0.0.$1:2379" --cacert "$pki/ca.crt" --cert "$pki/healthcheck-client.crt" \
    --key "$pki/healthcheck-client.key" --dial-timeout 20s --command-timeout 20s "${@:2}"
}
any_member() { sleep 1 && member $((SRANDOM % 3 + 1)) "$@"; }
pod_state() {
  kubectl -n kube-system get pod etcd-cp1 -o "jsonpath={.status.containerStatuses[0]['image', 'ready']}"
}

check() { # check TAG: the pod is ready with that image, Kubernetes can write, and each member has all writes
  wait_for prints "etcd:$1 true" pod_state
  wait_for member 1 endpoint health
  wait_for kubectl create configmap "check-$SRANDOM"
  await_writes
  for number in 1 2 3; do verify_writes member "$number"; done
}

start_with_Go_etcd() {
  local members=cp1=https://10.0.0.1:2380 number
  start_node registry.example/quorate/etcd
  for number in 1 2 3; do
    install -D -t "$work/cp$number/etc/kubernetes/pki/etcd" "$work"/plane/etc/kubernetes/pki/etcd/ca.*
    configure cp$number 10.0.0.$number 'certs etcd-'{server,peer,healthcheck-client} 'etcd local'
  done
  tar -C "$work/cp1" -c etc/kubernetes | guest 'tar -C / -xm'
  # The manual moves these manifests. They are empty, and the drill stops and starts their programs itself.
  guest 'touch /etc/kubernetes/manifests/kube-{apiserver,controller-manager,scheduler}.yaml
    cp /etc/kubernetes/manifests/etcd.yaml original.yaml; install /share/etcd{ctl,utl} /usr/local/bin'
  for number in 2 3; do
    ip address add 10.0.0.$number/24 dev br0
    members+=,cp$number=https://10.0.0.$number:2380
    wait_for member 1 endpoint health
    wait_for member 1 member add cp$number --peer-urls https://10.0.0.$number:2380
    start_native cp$number "$go_etcd/next/etcd" "--initial-cluster=$members" --initial-cluster-state=existing
  done
  wait_for member 3 endpoint health
  start_control_plane 10.0.0.2
  start_writer any_member
  check 3.5.0-go
}

swap_in_Quorate() {
  manual 'Migrate an existing cluster'
  check VERSION
  wait_for manual 'Migrate an existing cluster' 2
}

return_to_Go_etcd() {
  guest 'mv original.yaml /etc/kubernetes/manifests/etcd.yaml'
  check 3.5.0-go
}

migrate_all_members() {
  swap_in_Quorate
  for node in cp2 cp3; do
    stop_native $node/etcd
    start_native $node etcd --compat-version=3.5
    check VERSION
  done
}

replace_a_lost_member() {
  for number in 1 2 3; do manual 'Replace a lost member' $number; done
  check VERSION
}

restore() {
  kubectl create configmap saved > /dev/null
  cp "$work/acknowledged" "$work/saved"
  manual 'Back up'
  guest 'cat backup.db' > "$work/backup.db"
  kubectl delete configmap saved > /dev/null
  kubectl create configmap discarded > /dev/null
  local bump
  bump=$(guest "$(page Restore 1)")
  manual Restore 2 "$bump"
  stop_control_plane
  manual Restore 3
  stop_native cp{2,3}/etcd
  # The restore discards the writes since the snapshot.
  stop_writer
  cp "$work/saved" "$work/acknowledged"
  start_writer any_member
  for number in 2 3; do
    { echo "$bump" && for each in 2 3 4; do page Restore $each; done; } | sed -e "/--name/s/1/$number/; /--name/s/0\.1:/0.$number:/" \
      -e 's/{etcd,.*}/etcd/' | relocate cp$number | (cd "$work" && bash -ex &>> manual.log)
  done
  for node in cp2 cp3; do start_native $node etcd --compat-version=3.5; done
  manual Restore 4
  wait_for member 1 endpoint health
  start_control_plane 10.0.0.2
  check VERSION
  expect configmap/saved "$(kubectl get configmap saved discarded --ignore-not-found -o name)"
}

drill() {
  for part in start_with_Go_etcd swap_in_Quorate return_to_Go_etcd migrate_all_members replace_a_lost_member restore; do
    step "${part//_/ }"
    $part
  done
}
