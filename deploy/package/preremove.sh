#!/bin/sh
# Also runs during an upgrade. For a removal, dpkg passes "remove" and rpm passes 0.
set -e

case "$1" in
  remove | 0)
    for unit in etcd-syncer.service etcd-syncer-gateway.service etcd-syncer-kit.timer; do
      # The instances of the unit's template.
      instances="${unit%.*}@*.${unit#*.}"
      if [ -d /run/systemd/system ]; then
        systemctl disable --now "$unit"
        systemctl stop "$instances"
      fi
      # The unit's link remains if it is masked, or if systemd is not running.
      for wants in /etc/systemd/system/multi-user.target.wants /etc/systemd/system/timers.target.wants; do
        rm -f "$wants/$unit" "$wants"/$instances
      done
    done
    # Only a host that has run the service has a data directory.
    for directory in /var/lib/etcd-syncer /var/lib/etcd-syncer@*; do
      if [ -d "$directory" ]; then
        echo "Removing the package leaves etcd-syncer's learner, if it has one, in the primary."
        echo "Unless 'etcd-syncer leave' has removed it, install the package again and run that command."
        break
      fi
    done
    ;;
esac
