name: CI

on:
  push:
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false

      - uses: actions/setup-node@v4
        with:
          node-version: '20'
          cache: npm

      # Builds the etcd releases that Debian does not package.
      - uses: actions/setup-go@v5
        with:
          go-version: '1.26'
          cache: false

      # Runs ZooKeeper. Maven, which downloads it, is part of the runner image.
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: '17'

      - name: Cache etcd binaries and ZooKeeper jars
        id: servers
        uses: actions/cache@v4
        with:
          path: ~/.cache/etcd-syncer
          key: servers-${{ runner.os }}-${{ runner.arch }}-${{ hashFiles('test/kit/binaries*.ts', 'test/sources/zookeeper/kit/jars.ts') }}

      # The tests get etcd 3.4 only from Debian, and look for its archive in the machine's apt
      # sources. The packages are unpacked into the cache; none is installed.
      - name: Fetch etcd
        if: steps.servers.outputs.cache-hit != 'true'
        run: |
          sudo apt-get update
          sudo apt-get install --yes debian-archive-keyring
          echo 'deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] http://deb.debian.org/debian bookworm main' |
            sudo tee /etc/apt/sources.list.d/debian.list
          npm run etcd
          sudo rm /etc/apt/sources.list.d/debian.list

      - run: .ci/run
        env:
          # Ubuntu's AppArmor policy allows Chrome's sandbox, but not that of the image's Chromium.
          CHROMIUM_BIN: /usr/bin/google-chrome
