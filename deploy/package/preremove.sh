#!/bin/sh
# Also runs during an upgrade. For a removal, dpkg passes "remove" and rpm passes 0.
set -e

case "$1" in
  remove | 0)
    for unit in etcd-syncer.service etcd-syncer-gateway.service etcd-syncer-kit.timer; do
      if [ -d /run/systemd/system ]; then
        systemctl disable --now "$unit"
      fi
      # The link remains if the unit is masked, or if systemd is not running.
      rm -f "/etc/systemd/system/multi-user.target.wants/$unit" "/etc/systemd/system/timers.target.wants/$unit"
    done
    ;;
esac
