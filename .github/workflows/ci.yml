# Apart from the caches and the downloads of tools, the steps only call the project's scripts, so
# each can be repeated on any Debian 12 machine.
name: CI

on:
  push:
    branches: [main]
    tags: ["v[0-9]*"]
  pull_request:

permissions:
  contents: read

env:
  CCACHE_DIR: /var/cache/ccache
  CCACHE_MAXSIZE: 2G
  MICROMAMBA: /usr/local/bin/micromamba

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container:
      image: buildpack-deps:bookworm-scm  # Debian 12 with git, which the checkout needs
      # The tests create namespaces and containers, whose layers cannot lie on an overlay.
      options: --privileged --init --cgroupns=host -v /tmp -v /var/tmp -v /var/lib/shoal-lab
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: ${{ env.MICROMAMBA }}
          init-shell: none
          generate-run-shell: false
      - run: deploy/toolchain install "$MICROMAMBA"
      - uses: actions/setup-node@v4  # for the part lint
        with:
          node-version: 26
      # A cache cannot be changed, so each run restores the latest one and saves a new one.
      - uses: actions/cache/restore@v4
        id: cache
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ccache-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: ccache-
      - run: .ci/run
      - uses: actions/cache/save@v4
        if: ${{ !cancelled() && steps.cache.outcome == 'success' }}  # also after a failed test
        with:
          path: ${{ env.CCACHE_DIR }}
          key: ${{ steps.cache.outputs.cache-primary-key }}

  # A release recompiles everything, so that no cache can affect the packages.
  packages:
    if: github.ref_type == 'tag'
    needs: test
    runs-on: ubuntu-24.04
    timeout-minutes: 150
    container: buildpack-deps:bookworm-scm
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0  # The tag gives the packages their version.
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: ${{ env.MICROMAMBA }}
          init-shell: none
          generate-run-shell: false
      - run: deploy/toolchain install --cross "$MICROMAMBA"
      - run: deploy/release
      - uses: actions/upload-artifact@v4
        with:
          name: shoal-${{ github.ref_name }}
          path: build/artifacts
          if-no-files-found: error
