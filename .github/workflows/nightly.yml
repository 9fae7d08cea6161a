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
        suite: [tests, mutations, oracle, faults, drills, simulation, lifecycle, lifecycle-sites]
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

      # As root, so that the tests can mount small disks and create network namespaces.
      - run: sudo --preserve-env env "PATH=$PATH" npm run test:nightly -- ${{ matrix.suite }}
