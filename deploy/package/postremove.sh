#!/bin/sh
# Even a purge keeps the data directory, which may hold the only copy of the source's last writes.
set -e

if [ "$1" = purge ]; then
  rm -f /etc/etcd-syncer/config.yaml /etc/systemd/system/etcd-syncer.service.d/init.conf
  rm -f /etc/etcd-syncer/gateway.yaml /etc/systemd/system/etcd-syncer-gateway.service.d/init.conf
  # Of the named configurations, only those that init wrote.
  for file in /etc/etcd-syncer/*.yaml; do
    if grep -qs '^# Written by `etcd-syncer init`' "$file"; then rm -f "$file"; fi
  done
  rm -f /etc/systemd/system/etcd-syncer@*.service.d/init.conf /etc/systemd/system/etcd-syncer-gateway@*.service.d/init.conf
fi

if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
fi
