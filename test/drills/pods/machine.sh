#!/bin/bash
# Usage: machine.sh DIR
#
# Runs a shell as process 1 of new namespaces, in a new cgroup. It prints its PID, and then executes
# its standard input. When that closes, as it does however the caller ends, the kernel kills every
# process in the namespaces, and this script removes the cgroup and DIR.
set -euo pipefail

readonly dir=$1
readonly stage=${2:-outside}
source "${0%/*}/isolation.sh"

# The kubelet, containerd and the CNI plugins have fixed paths in these folders.
mount_folders() {
  mount --bind "$dir" "$dir"
  for folder in /run /var/lib /var/log; do
    mkdir -p "$dir$folder"
    mount --bind "$dir$folder" "$folder"
  done
  mount -o remount,bind,ro /
  # The kubelet needs shared mounts. They are shared only with its containers.
  mount --make-rshared /
}

case $stage in
  outside)
    trap clean_up EXIT
    unshare --pid --fork --kill-child "$0" "$dir" init
    ;;
  init)
    join_cgroups
    exec unshare --cgroup --mount --net --uts --ipc "$0" "$dir" inside
    ;;
  inside)
    # Until it is mounted again, /proc has the caller's PIDs.
    read -r pid _ </proc/self/stat
    mount_proc
    mount_sys
    mount_folders
    ip link set lo up
    echo "$pid"
    exec bash -s
    ;;
esac
