name: CI

on:
  push:
    branches: ['**']
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  # The README's commands, as a new user runs them. The container has none of the runner's tools,
  # such as Go, and nothing is cached, so this job fails if etcd cannot be downloaded.
  readme:
    runs-on: ubuntu-24.04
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
          node-version: '26'

      - run: npm run demo
      - run: npm test
      - run: npm install -g "$(npm pack --silent)"
      - run: etcd-syncer version

  test:
    strategy:
      fail-fast: false
      matrix:
        parts: [static quick, 'ci:1/4', 'ci:2/4', 'ci:3/4', 'ci:4/4']
    runs-on: ubuntu-24.04
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false

      - uses: ./.github/actions/test-tools
      - run: .ci/run ${{ matrix.parts }}
        env:
          TEST_REQUIRES: chromium,helm,kubectl,promtool,weed,zookeeper
