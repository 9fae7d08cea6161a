#!/bin/sh
# Even a purge keeps the data directory, which may hold the only copy of the source's last writes.
set -e

if [ "$1" = purge ]; then
  rm -f /etc/etcd-syncer/config.yaml
fi

if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi
