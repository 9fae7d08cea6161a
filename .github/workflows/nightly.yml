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
        suite: [tests, newest-node, mutations, oracle, newest-etcd, faults, drills, applications, simulation, lifecycle, lifecycle-sites, power-loss]
    runs-on: ubuntu-latest
    timeout-minutes: 360
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
          fetch-depth: 0

      - uses: ./.github/actions/test-tools

      - name: Build the previous release
        if: matrix.suite == 'tests'
        run: |
          git worktree add "$RUNNER_TEMP/released" "$(jq -r .commit testdata/surface.json)"
          npm --prefix "$RUNNER_TEMP/released" run setup
          echo "RELEASED_PROGRAM=$RUNNER_TEMP/released/dist/cli/main.js" >> "$GITHUB_ENV"

      # PostgreSQL and conda are part of the runner image.
      - name: Install Vault and CoreDNS
        if: matrix.suite == 'applications'
        run: |
          "$CONDA/bin/conda" create --yes --prefix "$RUNNER_TEMP/applications" \
            --override-channels --channel conda-forge vault=2.0.1 coredns=1.8.4
          echo "VAULT_BIN=$RUNNER_TEMP/applications/bin/vault" >> "$GITHUB_ENV"
          echo "COREDNS_BIN=$RUNNER_TEMP/applications/bin/coredns" >> "$GITHUB_ENV"

      # As root, so that the tests can mount small disks and create network namespaces.
      - run: sudo --preserve-env env "PATH=$PATH" npm run test:nightly -- ${{ matrix.suite }}
