# The Helm chart under a kubelet, with the commands of deploy/kubernetes.md.
# shellcheck shell=bash disable=SC2154 # the harness sets the variables
# shellcheck source=/dev/null
. .ci/drills/kubernetes.sh

prepare() {
  prepare_node
  .ci/tools coredns
  cp "$kubernetes/kube-proxy" "$share"
  build_image VERSION "$QUORATE_BIN"
  previous=$(.ci/setup/previous "$QUORATE_PREVIOUS")
  build_image PREVIOUS "$previous"
}

manual() { # manual HEADING NUMBER [PATTERN [FLAG]]: runs a block of the page, or its matching lines; the last one gets the FLAG
  local commands
  commands=$(block deploy/kubernetes.md "$1" "$2" | grep -e "${3:-.}") && bash -exo pipefail -c "$commands ${4:-}" &>> manual.log
}
edit_values() { jq "$1" values.yaml > values.new && mv values.new values.yaml; } # edit_values FILTER
set_values() { edit_values "$1" && manual '1. Install the chart' 1 ^helm; }
k() { kubectl -n quorate "$@"; }
client() { # client ARGUMENT...: through the Service, or at $endpoint; as root, or with $profile
  etcdctl --profile "${profile:-root}.profile" --endpoints "${endpoint:-etcd-client.quorate.svc}" --dial-timeout 2m \
    --command-timeout "${limit:-2m}" "$@"
}
slow_client() { sleep 5 && client "$@"; } # each TLS handshake is expensive under emulation
member() { endpoint=etcd-$1.etcd.quorate.svc client "${@:2}"; } # member NUMBER ARGUMENT...
issue() { etcdctl --cluster-secret cluster.secret --endpoints etcd-client.quorate.svc cluster issue "$1" --force &>> manual.log; }
id_of() { client member list | grep ", $1," | cut -d , -f 1; }
has_voters() { [ "$(client member list | grep -c ', started, .*false$')" = "$1" ]; }
await_ready() { k wait "--timeout=${patience}s" "--for=jsonpath={.status.readyReplicas}=$1" statefulset/etcd > /dev/null; }

check() { # check SIZE: the cluster is whole and takes writes, no container has crashed, and each member has all writes
  local number
  k rollout status "--timeout=$((patience * 2))s" statefulset/etcd > /dev/null
  await_ready "$1"
  wait_for has_voters "$1"
  await_writes 2
  for ((number = 0; number < $1; number++)); do
    verify_writes member $number
    expect 0 "$(k get pod etcd-$number -o 'jsonpath={.status.containerStatuses[0].restartCount}')"
  done
}

start_kubernetes() {
  start_node registry.example/quorate
  start_native plane etcd --unsafe-no-fsync
  start_control_plane "$host_address"
  guest 'install /share/kube-proxy /usr/local/bin; mkdir -p /volumes/{1..12}; systemd-run --quiet --unit kube-proxy kube-proxy \
    --kubeconfig /share/super-admin.conf --hostname-override cp1 --proxy-mode nftables --iptables-sync-period 1h'
  printf '%s\n' '. {' 'kubernetes cluster.local in-addr.arpa {' "kubeconfig $KUBECONFIG" '}' '}' > Corefile
  "$checkout/artifacts/coredns/bin/coredns" &> coredns.log &
  printf '%s\n' "nameserver $host_address" 'search cluster.local' 'options ndots:5' > resolv.conf
  mount --bind resolv.conf /etc/resolv.conf
  jq -n 'range(1; 13) | {apiVersion: "v1", kind: "PersistentVolume", metadata: {name: "volume-\(.)"}, spec: {
    capacity: {storage: "50Gi"}, accessModes: ["ReadWriteOnce"], local: {path: "/volumes/\(.)"},
    nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: "kubernetes.io/os", operator: "Exists"}]}]}}}}' |
    kubectl create -f - > /dev/null
  wait_for kubectl wait --for=condition=Ready node/cp1
}

# The clusters of the next three steps have one member, because each start is expensive under emulation.
shop() { kubectl -n shop "$@"; }
shop_helm() { helm -n shop "$@" "--timeout=${patience}s" &>> manual.log; }
shop_etcdctl() { shop exec shop-etcd-0 -- etcdctl "$@"; }
expect_no_cluster() {
  wait_for prints 'waiting for a cluster' shop logs shop-etcd-0
  expect false "$(shop get pod shop-etcd-0 -o 'jsonpath={.status.containerStatuses[0].ready}')"
}

initialize_automatically() {
  jq '.image = "registry.example/quorate:VERSION" | .replicas = 1' "$checkout/.ci/drills/chart-values.json" > values.yaml
  manual '1. Install the chart' 1 'create namespace\|secret'
  manual 'Initialize automatically' 1 '^helm' "--timeout=${patience}s"
  k exec etcd-0 -- etcdctl put key value > /dev/null
  helm -n quorate uninstall etcd --wait "--timeout=${patience}s" &>> manual.log
  kubectl delete namespace quorate > /dev/null
  rm cluster.secret
}

initialize_as_a_dependency() {
  mkdir -p shop/charts
  echo '{apiVersion: v2, name: shop, version: 1.0.0}' > shop/Chart.yaml
  block deploy/kubernetes.md 'As a dependency of your chart' > shop/values.yaml
  helm package deploy/helm/quorate --destination shop/charts &>> manual.log
  jq '{quorate: (del(.image) | .replicas = 1 | .tls.enabled = false)}' "$checkout/.ci/drills/chart-values.json" > shop.json
  kubectl create namespace shop > /dev/null
  kubectl label namespace shop pod-security.kubernetes.io/enforce=restricted > /dev/null
  shop_helm install shop ./shop -f shop.json --wait --wait-for-jobs
  shop_etcdctl put key value > /dev/null
  shop delete pod shop-etcd-0 > /dev/null
  wait_for prints value shop_etcdctl get key
}

lose_all_volumes_then_upgrade_and_roll_back() {
  shop delete pvc/data-shop-etcd-0 pod/shop-etcd-0 > /dev/null
  expect_no_cluster
  shop_helm upgrade shop ./shop -f shop.json
  expect '' "$(shop get jobs -o name)"
  shop_helm rollback shop 1
  shop wait "--timeout=${patience}s" --for=condition=Complete job --all > /dev/null
  prints Usage: shop logs -l app.kubernetes.io/name=shop-etcd-init --tail=-1 || fail "the rollback has run cluster init"
  expect_no_cluster
  shop_helm uninstall shop --wait
  kubectl delete namespace shop > /dev/null
}

install_the_previous_release() {
  cp "$checkout/.ci/drills/chart-values.json" values.yaml
  manual '1. Install the chart' 1 'create namespace'
  kubectl label namespace quorate pod-security.kubernetes.io/enforce=restricted > /dev/null
  manual '1. Install the chart' 1 'secret\|^helm'
  manual '2. Initialize the cluster' 1
  manual '3. Connect an application' 1
  issue root
  start_writer slow_client
  check 3
}

upgrade() {
  set_values '.image = "registry.example/quorate:VERSION"'
  check 3
  expect 3 "$(k get pods -o 'jsonpath={..containers[*].image}' | grep -o :VERSION | wc -l)"
}

scale_to_five_and_back() {
  set_values '.replicas = 5'
  check 5
  manual Members 1 'member remove'
  await_ready 3
  set_values '.replicas = 3'
  manual Members 1 'delete pvc'
  check 3
}

lose_a_volume() {
  local old
  old=$(id_of etcd-1)
  k delete pvc/data-etcd-1 pod/etcd-1 > /dev/null
  check 3
  [ "$(id_of etcd-1)" != "$old" ] || fail "etcd-1 has kept its ID"
}

rotate_the_secret() {
  cp root.profile old.profile
  etcdctl cluster secret rotate cluster.secret &>> manual.log
  manual 'Rotate the CAs' 1
  issue root
  check 3
  profile=old client get key
}

retire_the_old_CAs() { # This follows a restart of all members, which otherwise remember old clients for ten minutes.
  local number
  kubectl -n quorate port-forward etcd-0 2379 &>> manual.log &
  wait_for etcdctl --dial-timeout 2m --command-timeout 1m cluster secret retire cluster.secret
  kill $!
  manual 'Rotate the CAs' 1
  for number in 0 1 2; do
    profile=old wait_for prints 'remote error: tls' member $number get key
  done
  check 3
}

survive_a_burst() { # the responses add up to twice the memory limit
  local group
  group=/sys/fs/cgroup/k8s.io/$(k get pod etcd-0 -o 'jsonpath={.status.containerStatuses[0].containerID}' | cut -d / -f 3)
  head -c 750000 /dev/urandom | base64 -w 0 > value
  for key in {1..16}; do member 0 put "burst/$key" < value > /dev/null; done
  (
    for _ in {1..32}; do limit=${patience}s member 0 get --prefix burst/ --print-value-only --keepalive-timeout 5m | wc -c & done
    wait
  ) > sizes
  expect 32 "$(grep -cx 16000016 sizes)"
  expect "$((256 << 20)) oom_kill 0" "$(guest "cat $group/memory.max; grep -w oom_kill $group/memory.events" | xargs)"
  client del --prefix burst/ > /dev/null
  check 3
}

back_up_and_restore() {
  manual '1. Give the backup a user' 1
  set_values '.backup = {enabled: true, profileSecret: "etcd-backup"}'
  k rollout status "--timeout=${patience}s" statefulset/etcd-backup > /dev/null
  wait_for manual '2. Start and verify the backup' 1
  await_writes
  # A restore discards what the backup has not stored yet, so the writer pauses here.
  stop_writer
  client put last-key value > /dev/null
  wait_for prints last-key k exec etcd-backup-0 -- etcdutl changes --from /var/lib/backup/etcd
  helm -n quorate history etcd -o json | jq last.revision > before-restore
  set_values '.replicas = 0 | .rescue.enabled = true'
  manual '1. Start the rescue pod' 1
  manual '2. Restore the data' 1 'backup restore'
  set_values '.dataFolder = "restored" | .replicas = 3 | .rescue.enabled = false'
  start_writer slow_client
  check 3
  wait_for prints unexpected k exec etcd-backup-0 -- etcdutl backup list /var/lib/backup/etcd
  k wait "--timeout=${patience}s" --for=delete pod/etcd-rescue > /dev/null
  set_values '.rescue.enabled = true'
  manual '1. Start the rescue pod' 1 etcd-rescue
  manual '4. Accept the new backup series' 1
  set_values '.rescue.enabled = false'
}

roll_back_across_the_restore() {
  helm -n quorate rollback etcd "$(cat before-restore)" &>> manual.log
  wait_for prints 'was superseded by /var/lib/etcd/restored' k logs etcd-2
  await_writes
  helm -n quorate rollback etcd &>> manual.log
  check 3
}

drill() {
  local all='initialize_automatically initialize_as_a_dependency lose_all_volumes_then_upgrade_and_roll_back
    install_the_previous_release upgrade scale_to_five_and_back lose_a_volume rotate_the_secret back_up_and_restore
    roll_back_across_the_restore retire_the_old_CAs survive_a_burst'
  cd "$work" || exit
  ln -s "$checkout/deploy" .
  touch acknowledged
  for part in start_kubernetes ${QUORATE_CHART_STEPS:-$all}; do
    step "${part//_/ }"
    $part
  done
}
