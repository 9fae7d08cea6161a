# Keeps a kubelet away from the host's cgroups and kernel settings. The script that sources this file
# sets `dir` to the machine's temporary folder, which also names its cgroup.

is_cgroup_v2() { [[ $(stat --file-system --format=%T /sys/fs/cgroup) == cgroup2fs ]]; }

# Prints the machine's cgroup in each hierarchy. In v1 it is below the caller's, whose limits therefore
# apply. In v2, a cgroup that has processes cannot pass controllers on.
cgroups() {
  if is_cgroup_v2; then
    echo "/sys/fs/cgroup/${dir##*/}"
    return
  fi
  while IFS=: read -r _ controllers path; do
    [[ -z $controllers ]] || echo "/sys/fs/cgroup/${controllers#name=}${path%/}/${dir##*/}"
  done </proc/self/cgroup
}

join_cgroups() {
  for cgroup in $(cgroups); do
    mkdir "$cgroup"
    # A new cpuset of v1 has no processors and no memory.
    if [[ -e $cgroup/cpuset.effective_cpus ]]; then cp "$cgroup"/../cpuset.{cpus,mems} "$cgroup"; fi
    # By default, all of its servers together would get the processor time of one process.
    if [[ -e $cgroup/cpu.shares ]]; then echo 8192 >"$cgroup/cpu.shares"; fi
    if [[ -e $cgroup/cpu.weight ]]; then echo 800 >"$cgroup/cpu.weight"; fi
    echo 0 >"$cgroup/cgroup.procs"
  done
}

remove_cgroups() {
  for cgroup in $(cgroups); do
    if [[ -d $cgroup ]]; then find "$cgroup" -depth -type d -delete; fi
  done
}

clean_up() {
  remove_cgroups
  rm -rf --one-file-system "$dir"
}

# The new mounts show only the machine's own network devices and cgroups.
mount_sys() {
  local version=1
  if is_cgroup_v2; then version=2; fi
  umount --lazy /sys
  mount -t sysfs -o ro sysfs /sys
  if ((version == 2)); then
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    mkdir /sys/fs/cgroup/init
    echo 0 >/sys/fs/cgroup/init/cgroup.procs
    sed 's/[^ ]\+/+&/g' /sys/fs/cgroup/cgroup.controllers >/sys/fs/cgroup/cgroup.subtree_control
    return
  fi
  mount -t tmpfs tmpfs /sys/fs/cgroup
  while IFS=: read -r _ controllers _; do
    [[ -z $controllers ]] ||
      mount --mkdir -t cgroup -o "$controllers" cgroup "/sys/fs/cgroup/${controllers#name=}"
  done </proc/self/cgroup
}

# Only the network's settings belong to a namespace. The kubelet insists on values for six of the
# others, so it is shown files that have them.
mount_proc() {
  mount -t proc proc /proc
  mount --bind /proc/sys/net /proc/sys/net
  mount --rbind /proc/sys /proc/sys
  mount -o remount,bind,ro /proc/sys
  for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
    kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
    file=$(mktemp --tmpdir="$dir")
    echo "${setting#*=}" >"$file"
    mount --bind "$file" "/proc/sys/${setting%=*}"
  done
}
