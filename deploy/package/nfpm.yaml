# The deb and the rpm. `npm run package` sets the variables, and runs nFPM in a directory that holds
# the contents of the tarball as tree/, and this directory as scripts/.
name: etcd-syncer
version: ${PACKAGE_VERSION}
arch: ${PACKAGE_ARCH}
section: database
maintainer: The etcd-syncer maintainers
license: Apache-2.0
description: |-
  Warm standby for etcd
  Replicates an etcd cluster or a ZooKeeper ensemble to a standby etcd cluster,
  and promotes the standby on request. Includes its own Node.js runtime.

contents:
  # An installation from source has the same layout, so its unit also works with these files.
  - {src: tree, dst: /usr/lib/etcd-syncer, type: tree}
  - {src: ../lib/etcd-syncer/bin/etcd-syncer, dst: /usr/bin/etcd-syncer, type: symlink}
  - {src: tree/deploy/systemd/etcd-syncer.service, dst: /usr/lib/systemd/system/etcd-syncer.service}
  - {src: tree/deploy/systemd/etcd-syncer@.service, dst: /usr/lib/systemd/system/etcd-syncer@.service}
  - {src: tree/deploy/systemd/etcd-syncer-gateway.service, dst: /usr/lib/systemd/system/etcd-syncer-gateway.service}
  - {src: tree/deploy/systemd/etcd-syncer-gateway@.service, dst: /usr/lib/systemd/system/etcd-syncer-gateway@.service}
  - {src: tree/deploy/systemd/etcd-syncer-kit.service, dst: /usr/lib/systemd/system/etcd-syncer-kit.service}
  - {src: tree/deploy/systemd/etcd-syncer-kit@.service, dst: /usr/lib/systemd/system/etcd-syncer-kit@.service}
  - {src: tree/deploy/systemd/etcd-syncer-kit.timer, dst: /usr/lib/systemd/system/etcd-syncer-kit.timer}
  - {src: tree/deploy/systemd/etcd-syncer-kit@.timer, dst: /usr/lib/systemd/system/etcd-syncer-kit@.timer}

  # In the deb, postinstall.sh creates the configuration.
  - {dst: /etc/etcd-syncer, type: dir}
  - {src: tree/deploy/systemd/config.yaml, dst: /etc/etcd-syncer/config.yaml, type: config|noreplace, packager: rpm}

  - {src: tree/completions/etcd-syncer.bash, dst: /usr/share/bash-completion/completions/etcd-syncer}
  - {src: tree/completions/etcd-syncer.fish, dst: /usr/share/fish/vendor_completions.d/etcd-syncer.fish}
  - {src: tree/completions/_etcd-syncer, dst: /usr/share/zsh/vendor-completions/_etcd-syncer, packager: deb}
  - {src: tree/completions/_etcd-syncer, dst: /usr/share/zsh/site-functions/_etcd-syncer, packager: rpm}

  - {dst: /usr/share/doc/etcd-syncer, type: dir}
  - {src: tree/LICENSE, dst: /usr/share/doc/etcd-syncer/copyright, packager: deb}
  - {src: tree/LICENSE, dst: /usr/share/doc/etcd-syncer/LICENSE, type: license, packager: rpm}
  - {src: tree/THIRD-PARTY-LICENSES.txt, dst: /usr/share/doc/etcd-syncer/THIRD-PARTY-LICENSES.txt}
  - {src: ../../../lib/etcd-syncer/docs, dst: /usr/share/doc/etcd-syncer/docs, type: symlink}

scripts:
  postinstall: scripts/postinstall.sh
  preremove: scripts/preremove.sh
  postremove: scripts/postremove.sh

# LMDB's binary sets these minimums. Node.js alone would run on glibc 2.28.
overrides:
  deb:
    depends: [libc6 (>= 2.34), libstdc++6 (>= 11), libgcc-s1, libatomic1]
  rpm:
    depends: [/bin/sh, coreutils, libc.so.6(GLIBC_2.34)(64bit), libstdc++.so.6(GLIBCXX_3.4.29)(64bit), libgcc_s.so.1()(64bit), libatomic.so.1()(64bit)]

rpm:
  # The default is the name of the host, which would make builds differ.
  buildhost: localhost
