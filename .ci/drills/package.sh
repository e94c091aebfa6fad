# shellcheck shell=bash disable=SC2154 # the harness sets the variables
# The life of the Debian package under systemd. The cluster has one member, so that no peer can hide a lost write.
# QUORATE_POWER_CUTS (10) is the number of cuts on each file system.
settings=/etc/quorate/etcd.conf.yml
endpoints=$guest_address
timeouts='ETCDCTL_DIAL_TIMEOUT=60s ETCDCTL_COMMAND_TIMEOUT=60s' # for emulation

build_package() { # build_package NAME EXECUTABLES: with the scripts of the source in $work/NAME
  cp "$2"/{etcd,etcdctl,etcdutl,THIRD-PARTY-LICENSES.txt} "$work/$1"
  "$work/$1/deploy/debian/build" "$work/$1" "$(version_of "$1" | tr - '~')" "$share/quorate_$1_amd64.deb"
}
version_of() { "$work/$1/etcd" --version | sed -n 's/^Quorate Version: //p'; }
prepare() {
  local previous
  .ci/setup/install binutils jq
  previous=$(.ci/setup/previous "$QUORATE_PREVIOUS")
  mkdir "$work"/{previous,current}
  git archive "$("$previous/etcd" --version | sed -n 's/^Git SHA: //p')" | tar -x -C "$work/previous"
  cp -r ./*.md NOTICE docs deploy "$work/current"
  build_package previous "$previous"
  build_package current "$QUORATE_BIN"
}

manual() { # manual PAGE HEADING [NUMBER]: runs a block in the guest, with the package of $release
  local commands
  commands=$(block "$@")
  guest "export DEBIAN_FRONTEND=noninteractive $timeouts; ${commands//_VERSION_/_${release}_}" >> "$work/manual.log" 2>&1 ||
    fail "the commands of $*"
}
client() { etcdctl --cluster-secret "$work/cluster.secret" --endpoints "$endpoints" --{dial,command}-timeout=20s "$@"; }
write() { writer_pause=3 start_writer client; } # each write costs the guest a TLS handshake
verify() {
  verify_writes client
  expect 0 "$(guest 'systemctl show --value -p NRestarts quorate')"
}

install_member() {
  local guide=docs/operations/installing.md
  release=previous
  step "install $(version_of $release) with a secret, on ext4"
  guest "echo 'APT::Get::Assume-Yes true;' > /etc/apt/apt.conf.d/unattended; ln -s /share/*.deb .
    echo '/dev/vdb /var/lib/quorate auto defaults' >> /etc/fstab; systemctl daemon-reload
    mkfs.ext4 -q /dev/vdb; mount --mkdir /var/lib/quorate"
  manual docs/reference/releases.md "Debian and Ubuntu"
  # With frequent snapshots, a start after a power cut also depends on those.
  block $guide "3. Configure the members" | sed -e '/^join:/s/,.*//' -e '$a snapshot-count: 20' |
    guest "sed -i /^name:/d $settings; cat >> $settings"
  manual $guide "2. Create the cluster secret"
  manual $guide "2. Create the cluster secret" 2
  manual $guide "4. Start the members"
  manual $guide "5. Initialize the cluster"
  manual $guide "6. Check the cluster"
  guest 'cat cluster.secret' | install -m 600 /dev/stdin "$work/cluster.secret"
  guest "install -g quorate -m 640 admin.profile /etc/quorate/backup.profile
    sed -i -e /^ETCDCTL_ENDPOINTS/d -e s/^#ETCDCTL_PROFILE/ETCDCTL_PROFILE/ /etc/quorate/backup.env
    printf '%s\n' $timeouts >> /etc/quorate/backup.env"
  manual deploy/README.md "The backup as a service"
  write
  await_writes
}

change_release() { # change_release RELEASE PAGE HEADING
  local before files='ls -l /etc/quorate/*.*; md5sum /etc/quorate/*.*'
  release=$1
  step "change to $(version_of "$release"), without a terminal"
  before=$(guest "$files")
  manual "${@:2}"
  expect "$before" "$(guest "$files")"
  expect "Quorate Version: $(version_of "$release")" "$(guest 'etcd --version | grep ^Quorate')"
  # shellcheck disable=SC2016 # for the guest
  wait_for guest 'for name in etcd etcdutl; do [ /proc/$(pgrep -x $name)/exe -ef /usr/bin/$name ]; done'
  await_writes
  verify
}

reboot_cleanly() {
  step reboot
  reboot_guest
  guest 'journalctl --boot -1 --unit quorate --grep "received signal; shutting down"' > /dev/null
  verify
}

cut_during_writes() {
  await_writes $((3 + RANDOM % 8))
  cut_power
  boot
}
cut_repeatedly() { # cut_repeatedly FILE-SYSTEM
  expect "$1" "$(guest 'findmnt -n -o FSTYPE /var/lib/quorate')"
  for cut in $(seq "${QUORATE_POWER_CUTS:-10}"); do
    step "power cut $cut on $1"
    cut_during_writes
    verify
  done
}

has_saved() { [ "$(guest 'curl -s 127.0.0.1:9379/metrics' | sed -n 's/^quorate_backup_revision //p')" -ge "$1" ]; }
finish_backup() {
  step "verify the backup, which lost its power too"
  cp "$work/acknowledged" "$work/saved"
  wait_for has_saved "$(client get any -w json | jq .header.revision)"
  guest 'systemctl --quiet disable --now quorate-backup'
  manual deploy/README.md "The backup as a service" 2
}

lose_writes() {
  local lost
  step "the same power cut must lose writes with unsafe-no-fsync"
  guest "echo 'unsafe-no-fsync: true' >> $settings; systemctl restart quorate; sed -i /^unsafe-no-fsync/d $settings
    sysctl -q vm.dirty_writeback_centisecs=0; mount -o remount,commit=3600 /var/lib/quorate; sync"
  cut_during_writes
  lost=$(lost_writes client | wc -l)
  [ "$lost" -gt 0 ] || fail "no write is lost, so the power cuts prove nothing"
  step "it has lost $lost"
  stop_writer
}

reboot_without_quorum() {
  step "reboot without a quorum"
  client member add absent --peer-urls "https://$host_address:2380" > /dev/null
  reboot_guest
  wait_for guest 'systemctl is-active multi-user.target'
  wait_for guest 'journalctl --boot --unit quorate --grep "starting a new election"'
  expect activating "$(guest 'systemctl show --value -p ActiveState quorate')"
}

restore() {
  step "restore the backup onto an empty XFS"
  guest 'systemctl stop quorate; umount /var/lib/quorate; mkfs.xfs -q -f /dev/vdb; mount /var/lib/quorate'
  manual docs/operations/restore.md "From the backup service"
  manual docs/operations/restore.md "2. Swap the data directories"
  manual docs/operations/restore.md "3. Start the members"
  cp "$work/saved" "$work/acknowledged"
  write
  verify
}

check_says() { wait_for guest "journalctl --identifier quorate-drain-check --grep '$1'"; }
check_drain() {
  local file=/etc/quorate/drain.env
  step "start the drain's unit with wrong settings"
  stop_writer
  verify
  client user add app --no-password > /dev/null
  client cluster issue app --out - | guest 'install -g quorate -m 640 /dev/stdin /run/app.profile'
  manual docs/operations/spares.md "Drain at shutdown"
  guest "sed -i s/etcd.example/$guest_address/ $file; printf '%s\n' $timeouts >> $file; cp $file .
    sed -i 's,^ETCDCTL_CLUSTER_SECRET=.*,ETCDCTL_PROFILE=/run/app.profile,' $file"
  manual docs/operations/spares.md "Drain at shutdown" 2
  check_says 'permission denied'
  guest "echo MEMBER_NAME=m1 | cat drain.env - > $file"
  check_says 'The cluster knows m1'
  guest "cp drain.env $file; systemctl restart quorate-drain-check"
  check_says 'no member or spare has the name guest'
}

drain_at_shutdown() {
  step "drain at shutdown, on a host that got its name late, to a spare that still boots"
  endpoints+=,$host_address
  write
  guest 'hostname m1'
  {
    sleep 60 # longer than a drain waits by default
    exec etcd --name spare --data-dir "$work/spare" --join "$endpoints" --voters 1 --cluster-secret "$work/cluster.secret"
  } &> "$work/spare.log" &
  reboot_guest
  guest 'journalctl --boot -1 --unit quorate-drain --grep "Deactivated successfully"' > /dev/null
  await_writes
  stop_writer
  endpoints=$host_address
  expect spare "$(client member list -w json | jq -r '.members[].name')"
  verify_writes client
}

purge() {
  step "purge, with the data on a mount point"
  manual docs/reference/releases.md "Debian and Ubuntu" 2
  expect "" "$(guest 'ls -d /var/lib/quorate/data/member > /dev/null; find /etc/systemd -name "quorate*"
    find /etc/quorate/* /var/{lib,log}/* -maxdepth 0 -nouser -o -nogroup; pgrep etcd || true' 2>&1)"
  expect "backup.profile cluster.secret" "$(guest 'ls /etc/quorate | xargs')"
  guest 'find /var/lib/quorate-backup -type f | grep .' > /dev/null
}

drill() {
  add_disk data 4G
  boot
  install_member
  change_release current docs/reference/releases.md "Debian and Ubuntu"
  change_release previous docs/operations/upgrading.md "Roll back a release"
  change_release current docs/reference/releases.md "Debian and Ubuntu"
  reboot_cleanly
  cut_repeatedly ext4
  finish_backup
  lose_writes
  reboot_without_quorum
  restore
  cut_repeatedly xfs
  check_drain
  drain_at_shutdown
  purge
}
