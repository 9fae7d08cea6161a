name: Nightly

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  nightly:
    strategy:
      fail-fast: false
      matrix:
        # The suites of scripts/nightly.ts.
        suite: [tests, mutations, oracle, newest-etcd, faults, drills, applications, migration, gateway, simulation, simulation-mirror, simulation-replica, sweep, lifecycle, recovery, lifecycle-sites, power-loss, soak]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0

      - uses: ./.github/actions/test-tools

      - name: Build the previous release
        if: matrix.suite == 'tests' || matrix.suite == 'gateway'
        run: |
          git worktree add "$RUNNER_TEMP/released" "$(jq -r .commit testdata/surface.json)"
          npm --prefix "$RUNNER_TEMP/released" run setup
          echo "RELEASED_PROGRAM=$RUNNER_TEMP/released/dist/cli/main.js" >> "$GITHUB_ENV"
          echo TEST_REQUIRES=previous-release,sites,debian,tmpfs,chromium,helm,prometheus,weed,zookeeper >> "$GITHUB_ENV"

      # PostgreSQL and conda are part of the runner image.
      - name: Install Vault and CoreDNS
        if: matrix.suite == 'applications'
        run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/applications" \
            --override-channels --channel conda-forge vault=2.0.1 coredns=1.8.4
          echo "VAULT_BIN=$RUNNER_TEMP/applications/bin/vault" >> "$GITHUB_ENV"
          echo "COREDNS_BIN=$RUNNER_TEMP/applications/bin/coredns" >> "$GITHUB_ENV"

      - name: Install HAProxy
        if: matrix.suite == 'migration' || matrix.suite == 'gateway'
        run: sudo apt-get install --yes --no-install-recommends haproxy

      - name: Install kube-apiserver
        if: matrix.suite == 'gateway'
        run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/kubernetes" \
            --override-channels --channel conda-forge kubernetes-server=1.34.3
          echo "KUBE_APISERVER_BIN=$RUNNER_TEMP/kubernetes/bin/kube-apiserver" >> "$GITHUB_ENV"

      # As root, so that the tests can mount small disks and create network namespaces.
      # The variables are named, because sudo-rs ignores a bare --preserve-env.
      - run: |
          variables=CI,HOME,JAVA_HOME,TEST_REQUIRES,RELEASED_PROGRAM,CHROMIUM_BIN,VAULT_BIN,COREDNS_BIN,KUBE_APISERVER_BIN
          sudo --preserve-env="$variables" env "PATH=$PATH" npm run test:nightly -- ${{ matrix.suite }}
