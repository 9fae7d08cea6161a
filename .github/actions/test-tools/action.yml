name: Test tools
description: Installs Node.js, the servers, and the tools that the runner image lacks

runs:
  using: composite
  steps:
    - uses: actions/setup-node@v4
      with:
        node-version: '26'
        cache: npm

    # Runs ZooKeeper. Maven, Go, Helm, kubectl and Chrome are part of the runner image.
    - uses: actions/setup-java@v4
      with:
        distribution: temurin
        java-version: '17'

    - uses: mamba-org/setup-micromamba@v2
      with:
        environment-name: archive
        create-args: --channel conda-forge seaweedfs rclone age
        init-shell: none

    - name: Cache etcd binaries and ZooKeeper jars
      uses: actions/cache@v4
      with:
        path: ~/.cache/etcd-syncer
        key: servers-${{ runner.os }}-${{ runner.arch }}-${{ hashFiles('test/kit/binaries*.ts', 'test/mirror/sources/zookeeper/kit/jars.ts') }}

    - shell: bash
      run: |
        sudo apt-get update
        sudo apt-get install --yes --no-install-recommends debian-archive-keyring debootstrap nftables prometheus strace zsh
        # Ubuntu's AppArmor policy allows Chrome's sandbox, but not that of the image's Chromium.
        echo CHROMIUM_BIN=/usr/bin/google-chrome >> "$GITHUB_ENV"
        for tool in weed rclone age; do sudo ln -s "$MAMBA_ROOT_PREFIX/envs/archive/bin/$tool" /usr/local/bin/; done

    # Fails if a release is unavailable, whereas the tests would skip it.
    - shell: bash
      run: npm run etcd
