# What the chart and kubeadm drills share: a node in the guest, and a control plane on this system, where it needs no emulation.
# shellcheck shell=bash disable=SC2034,SC2154 # the harness has the other half of the variables
checkout=$PWD
kubernetes=${QUORATE_KUBERNETES:-$checkout/artifacts/kubernetes/bin}
PATH=$kubernetes:$PATH
export KUBECONFIG=$work/plane/etc/kubernetes/super-admin.conf KUBECACHEDIR=$work/cache
guest_memory=3072 patience=1200
# While an emulated guest is busy, its clock counts instructions. Its timeouts then do not depend on the load of this system.
[ "$QUORATE_ACCELERATOR" != tcg ] || qemu_options=(-icount shift=2)
declare -gA pids

prepare_node() {
  [ -n "${QUORATE_KUBERNETES:-}" ] || .ci/tools kubernetes
  .ci/setup/install jq
  cp "$kubernetes/kubelet" .ci/drills/node/* "$share"
  # The image that holds a pod's namespaces.
  mkdir "$work/pause"
  (
    cd "$work/pause" || exit
    gcc -static -s -x c -o pause - <<< 'int pause(void); int main(void) { for (;;) pause(); }'
    tar -cf layer.tar pause
    jq -n --arg layer "sha256:$(sha256sum layer.tar | cut -c -64)" '{os: "linux", architecture: "amd64",
      config: {Entrypoint: ["/pause"]}, rootfs: {type: "layers", diff_ids: [$layer]}}' > config.json
    jq -n '[{Config: "config.json", RepoTags: ["registry.example/pause:1"], Layers: ["layer.tar"]}]' > manifest.json
    tar -cf "$share/pause.tar" layer.tar ./*.json
  )
}

build_image() { # build_image TAG FOLDER: the released image, with the programs of that folder
  mkdir "$work/$1"
  ln -s "$2"/{etcd,etcdctl,etcdutl} "$checkout"/{LICENSE,NOTICE} "$QUORATE_BIN/THIRD-PARTY-LICENSES.txt" "$work/$1"
  SOURCE_DATE_EPOCH=0 deploy/image/build "$1" "$share/$1.tar" "amd64=$work/$1"
}

configure() { # configure NODE ADDRESS PHASE...: runs phases of "kubeadm init", with $work/NODE as the root folder
  local phase
  mkdir -p "$work/$1"
  cat > "$work/$1/kubeadm.yaml" <<YAML
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: $2}
nodeRegistration: {name: $1, criSocket: "unix:///run/containerd/containerd.sock"}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $(kubeadm version -o short | grep -oE '^v[0-9.]+')
encryptionAlgorithm: ECDSA-P256
etcd: {local: {${etcd_settings:-}}}
YAML
  for phase in "${@:3}"; do
    # shellcheck disable=SC2086 # a phase has several words
    kubeadm --rootfs "$work/$1" init phase $phase --config /kubeadm.yaml >> "$work/kubeadm.log" 2>&1
  done
}

relocate() { sed -E "s#/etc/kubernetes|/var/lib/etcd#$work/$1&#g"; } # relocate NODE: rewrites the paths in its input

start_native() { # start_native NODE PROGRAM [FLAG...]: runs the command of a static pod on this system, without loopback ports
  local flags
  mapfile -t flags < <(sed -n -e /listen-metrics-urls/d -e 's#https://127.0.0.1:2379,##' -e 's/^    - --/--/p' \
    "$work/$1/etc/kubernetes/manifests/${2##*/}.yaml" | grep -v -e --etcd-servers | relocate "$1")
  "$2" "${flags[@]}" "${@:3}" >> "$work/$1-${2##*/}.log" 2>&1 &
  pids[$1/${2##*/}]=$!
}

stop_native() { # stop_native NODE/PROGRAM...
  local name
  for name in "$@"; do
    kill -KILL "${pids[$name]}"
    wait "${pids[$name]}" 2> /dev/null || true
  done
}

start_control_plane() { # start_control_plane ETCD_ADDRESS
  start_native plane kube-apiserver "--etcd-servers=https://$1:2379"
  wait_for kubectl get --raw /readyz
  start_native plane kube-controller-manager --leader-elect=false --secure-port=0 --node-monitor-grace-period=10m \
    "--flex-volume-plugin-dir=$work/plugins"
  start_native plane kube-scheduler --leader-elect=false --secure-port=0
}

stop_control_plane() { stop_native plane/kube-{scheduler,controller-manager,apiserver}; }

start_node() { # start_node REPOSITORY: the images of build_image get this name
  configure plane "$host_address" 'certs all' 'kubeconfig all' 'control-plane all' 'etcd local'
  cp "$KUBECONFIG" "$work/plane/etc/kubernetes/pki/ca.crt" "$share"
  boot
  guest "/share/start $1" > "$work/node.log"
  ip route add 10.244.0.0/24 via "$guest_address"
  ip route add 10.96.0.0/12 via "$guest_address"
}

prints() { # prints TEXT COMMAND...: pauses after a miss, because polling slows the guest down
  local output
  output=$("${@:2}" 2>&1) || true
  [[ $output = *"$1"* ]] || { echo "$output"; sleep 4; false; }
}
