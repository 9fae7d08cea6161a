#!/bin/sh
# Runs etcd-syncer on the bundled Node.js. It can be called through a symbolic link.
set -e
launcher=$(readlink -f -- "$0")
tree=${launcher%/*/*}
exec "$tree/libexec/node" "$tree/dist/cli/main.js" "$@"
