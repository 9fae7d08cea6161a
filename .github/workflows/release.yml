name: Release

on:
  push:
    tags: ['v[0-9]+.[0-9]+.[0-9]+']

permissions:
  contents: read

defaults:
  run:
    # Naming the shell enables pipefail.
    shell: bash

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  nightly:
    uses: ./.github/workflows/nightly.yml

  package:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false

      - uses: actions/setup-node@v4
        with:
          node-version: '26'

      - name: Check that the tag matches the version
        run: test "$GITHUB_REF_NAME" = "v$(jq -r .version package.json)"

      - run: npm test
      - run: SOURCE_DATE_EPOCH=$(git log -1 --format=%ct) npm run package

      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: release

  install:
    needs: package
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 10
    steps:
      - uses: actions/download-artifact@v4
        with:
          name: release

      - run: sha256sum --check SHA256SUMS
      - run: sudo dpkg --install ./*_"$(dpkg --print-architecture)".deb
      - run: etcd-syncer version | grep "commit ${GITHUB_SHA::8}"
      - name: Load LMDB
        working-directory: /usr/lib/etcd-syncer
        run: libexec/node --eval 'require("lmdb")'

  publish:
    needs: [ci, nightly, install]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: write
      packages: write
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false

      - uses: actions/download-artifact@v4
        with:
          name: release
          path: release

      - uses: docker/setup-qemu-action@v3
      - uses: docker/setup-buildx-action@v3

      # Helm uses this login too.
      - uses: docker/login-action@v3
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}

      - name: Name the artifacts
        run: |
          echo "VERSION=${GITHUB_REF_NAME#v}" >> "$GITHUB_ENV"
          echo "IMAGE=ghcr.io/${GITHUB_REPOSITORY,,}" >> "$GITHUB_ENV"

      - name: Publish the image
        run: |
          docker buildx build --file deploy/Dockerfile --platform linux/amd64,linux/arm64 \
            --build-arg "BUILD_COMMIT=${GITHUB_SHA::8}" --tag "$IMAGE:$VERSION" --push .

      - name: Publish the chart, with that image as its default
        run: |
          sed -i "s|^  repository: etcd-syncer$|  repository: $IMAGE|" deploy/helm/etcd-syncer/values.yaml
          helm package deploy/helm/etcd-syncer
          helm push "etcd-syncer-$VERSION.tgz" "oci://ghcr.io/${GITHUB_REPOSITORY_OWNER,,}/charts"

      - name: Publish the packages
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          awk -v heading="## $VERSION" '/^## / { found = $0 == heading; next } found' CHANGELOG.md > notes.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes-file notes.md release/*
