#!/bin/sh
# Boots a copy-on-write view of a Debian root, with systemd as process 1. It runs in new namespaces,
# where the kernel's settings and the machine's devices are out of its reach.
set -eu
image=$1 scratch=$2
hostname "$3"

# The size is only a limit. With a smaller one, `init` would warn of the disk.
mount -t tmpfs -o mode=755,size=100G none "$scratch"
cd "$scratch"
mkdir upper work root
mount -t overlay -o "lowerdir=$image,upperdir=upper,workdir=work" none root
cd root

mount -t proc none proc
mount --bind -o ro proc/sys proc/sys
mount -t sysfs -o ro none sys
mount -t cgroup2 none sys/fs/cgroup
mount -t tmpfs -o mode=755 none dev
cp -a /dev/null /dev/zero /dev/full /dev/random /dev/urandom /dev/tty dev
mkdir dev/pts
mount -t devpts -o newinstance,ptmxmode=666 none dev/pts
ln -s pts/ptmx dev/ptmx
hostname >etc/hostname
echo 127.0.0.1 localhost >etc/hosts

pivot_root . mnt
umount --lazy /mnt
# A unit's credentials are mounted by another process, and must propagate to it.
mount --make-rshared /
exec env -i container=test /lib/systemd/systemd
