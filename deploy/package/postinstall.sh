#!/bin/sh
# dpkg passes an action, and rpm the number of installed versions.
set -e

# The configuration is not a conffile. Every host edits it, so dpkg would stop to ask about it
# whenever the sample changes, and when the package replaces an installation from source.
config=/etc/etcd-syncer/config.yaml
if [ "$1" = configure ] && [ ! -e "$config" ] && [ ! -L "$config" ]; then
  # The service reads it as a dynamic user. Secrets are in other files.
  install -m 0644 /usr/lib/etcd-syncer/deploy/systemd/config.yaml "$config"
fi

if [ -d /run/systemd/system ]; then
  systemctl daemon-reload
  # A running process loads code on demand, from files that have just been replaced.
  instances=$(systemctl list-units --plain --no-legend --full 'etcd-syncer@*.service' 'etcd-syncer-gateway@*.service' | cut -d ' ' -f 1)
  for unit in etcd-syncer.service etcd-syncer-gateway.service $instances; do
    if systemctl --quiet is-active "$unit"; then
      # Debian's wrapper obeys policy-rc.d.
      invoke=$(command -v deb-systemd-invoke || echo systemctl)
      "$invoke" try-restart "$unit"
    fi
  done
fi
