name: CI

on:
  push:
  pull_request:

permissions:
  contents: read

jobs:
  # The README's commands, as a new user runs them. The container has none of the runner's tools,
  # such as Go, and nothing is cached, so this job fails if etcd cannot be downloaded.
  readme:
    runs-on: ubuntu-latest
    container:
      image: ubuntu:24.04
      options: --init
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false

      - uses: actions/setup-node@v4
        with:
          node-version: '20'

      - run: npm run demo
      - run: npm test
      - run: npm install -g "$(npm pack --silent)"
      - run: etcd-syncer version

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

      # Runs ZooKeeper. Maven, which downloads it, is part of the runner image.
      - uses: actions/setup-java@v4
        with:
          distribution: temurin
          java-version: '17'

      - name: Cache etcd binaries and ZooKeeper jars
        uses: actions/cache@v4
        with:
          path: ~/.cache/etcd-syncer
          key: servers-${{ runner.os }}-${{ runner.arch }}-${{ hashFiles('test/kit/binaries*.ts', 'test/sources/zookeeper/kit/jars.ts') }}

      # Fails if a release is unavailable, whereas the tests would skip it.
      - run: npm run etcd

      - run: .ci/run
        env:
          # Ubuntu's AppArmor policy allows Chrome's sandbox, but not that of the image's Chromium.
          CHROMIUM_BIN: /usr/bin/google-chrome
