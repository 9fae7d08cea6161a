#!/bin/bash
# Stands in for systemctl on the guides' hosts, which have no systemd. It starts a unit of
# deploy/systemd with that unit's arguments and environment, but as root and without its sandbox.
set -eu

case "$*" in
  daemon-reload) ;;
  'enable --now '*)
    unit=$UNITS/$3.service
    variables=$(sed -n '/HOME=/d; s/^Environment=//p' "$unit")
    arguments=$(sed -n 's|%S|/var/lib|g; s/^ExecStart=.*main\.js //p' "$unit")
    env $variables etcd-syncer $arguments >>"$3.log" 2>&1 &
    echo $! >"/run/$3.pid"
    ;;
  'disable --now '*)
    pid=$(cat "/run/$3.pid")
    kill "$pid"
    tail --pid="$pid" --sleep-interval=0.1 --follow /dev/null
    ;;
  *)
    echo "the guides' systemctl does not support: $*" >&2
    exit 1
    ;;
esac
