#!/bin/bash
# Usage: server.sh DIR [FROM:TO]...
#
# Boots systemd in new namespaces and a new cgroup, with DIR/root as its root, and prints its PID. Of
# the caller's files, it sees only an overlay of /usr, and each FROM, read-only, at TO.
#
# The lines "on" and "off" on standard input switch the power. When that closes, as it does however
# the caller ends, the power goes off, and this script removes DIR.
set -euo pipefail

readonly dir=$1
readonly root=$dir/root
source "${0%/*}/../pods/isolation.sh"

mount_dev() {
  mount --mkdir -t tmpfs -o mode=755 tmpfs "$root/dev"
  cp --archive /dev/{null,zero,full,random,urandom,tty} "$root/dev"
  mount --mkdir -t devpts -o ptmxmode=666 devpts "$root/dev/pts"
  ln -s pts/ptmx "$root/dev/ptmx"
  # The kubelet insists on reading the kernel's log.
  ln -s null "$root/dev/kmsg"
}

mount_root() {
  mkdir -p "$dir/work" "$root"/{boot,var/lib,var/log}
  install -d -m 1777 "$root"/{tmp,var/tmp}
  mount -t overlay -o "lowerdir=/usr,upperdir=$root/usr,workdir=$dir/work" overlay "$root/usr"
  mount --rbind "$root" "$root"
  for folder in bin sbin lib lib64; do ln -sfn "usr/$folder" "$root/$folder"; done
  ln -sfn /run "$root/var/run"
  # None of the caller's units may start.
  for folder in system system-generators; do mount -t tmpfs tmpfs "$root/usr/lib/systemd/$folder"; done
  for folder in /proc /sys; do mount --mkdir --rbind "$folder" "$root$folder"; done
  for pair; do
    from=${pair%:*} to=$root${pair##*:}
    if [[ -f $from ]]; then install -D /dev/null "$to"; fi
    mount --mkdir --bind -o ro "$from" "$to"
  done
}

power_off() {
  [[ -n ${unshare:-} ]] || return 0
  # unshare exits once the kernel has killed the rest of the namespace.
  if [[ -n $(jobs -rp) ]]; then kill -KILL "$(<"$dir/pid")"; fi
  wait "$unshare" 2>/dev/null || true
  unshare=
  remove_cgroups
}

case ${STAGE:-outside} in
  outside)
    trap 'power_off || true; clean_up' EXIT
    while read -r power; do
      if [[ $power == on ]]; then
        STAGE=init unshare --pid --fork --kill-child "$0" "$@" </dev/null 2>"$dir/boot.log" &
        unshare=$!
      else
        power_off
        echo off
      fi
    done
    ;;
  init)
    # Until it is mounted again, /proc has the caller's PIDs.
    read -r pid _ </proc/self/stat
    echo "$pid" >"$dir/pid"
    echo "$pid"
    join_cgroups
    STAGE=inside exec unshare --cgroup --mount --uts --ipc "$0" "$@"
    ;;
  inside)
    mount_proc
    mount_sys
    mount_root "${@:2}"
    mount_dev
    cd "$root"
    pivot_root . .
    umount --lazy .
    cd /
    # The kubelet needs shared mounts. They are shared only with its containers.
    mount --make-rshared /
    exec env -i container=drill /usr/lib/systemd/systemd --unit=multi-user.target --log-target=null >&2
    ;;
esac
