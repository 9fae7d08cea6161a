apiVersion: v2
name: etcd-syncer
description: Replicates an etcd cluster or a ZooKeeper ensemble to a standby etcd cluster
type: application
# Both must match the version in package.json.
version: 0.7.0
appVersion: 0.7.0
