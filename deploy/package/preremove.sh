#!/bin/sh
# Also runs during an upgrade. For a removal, dpkg passes "remove" and rpm passes 0.
set -e

case "$1" in
  remove | 0)
    if [ -d /run/systemd/system ]; then
      systemctl disable --now etcd-syncer.service
    fi
    # The link remains if the unit is masked, or if systemd is not running.
    rm -f /etc/systemd/system/multi-user.target.wants/etcd-syncer.service
    ;;
esac
