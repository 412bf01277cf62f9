# Runs the example of the guide "Test clusters" on both tools. To test your own application, copy
# this file and deploy/etcd.
name: etcd through faults

on:
  push:
    branches: [main]
    paths: [deploy/**, .github/workflows/etcd.yml]
  pull_request:
    paths: [deploy/**, .github/workflows/etcd.yml]
  workflow_dispatch:

permissions:
  contents: read

env:
  CCACHE_DIR: /var/cache/ccache
  CCACHE_MAXSIZE: 2G
  MICROMAMBA: /usr/local/bin/micromamba

jobs:
  etcd:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      image: buildpack-deps:bookworm-scm  # Debian 12 with git, which the checkout needs
      # The tools create namespaces and containers, whose layers cannot lie on an overlay.
      options: >-
        --privileged --init --cgroupns=host -v /tmp -v /var/lib/shoal-lab -v /var/lib/shoal-vm
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: ${{ env.MICROMAMBA }}
          init-shell: none
          generate-run-shell: false
      - run: deploy/toolchain install "$MICROMAMBA"
      - uses: actions/cache/restore@v4  # ci.yml saves it
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ccache-${{ github.run_id }}
          restore-keys: ccache-
      - run: deploy/build
      - run: deploy/install-packages run demo
      - run: deploy/etcd/run lab
      - run: deploy/etcd/run vm
      - uses: actions/upload-artifact@v4
        if: failure()
        with:
          name: etcd-logs
          path: build/etcd-logs
