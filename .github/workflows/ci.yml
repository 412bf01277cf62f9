# The steps only call the project's scripts, so each can be repeated on any Debian 12 machine.
name: CI

on:
  push:
    branches: [main]
    tags: ["v[0-9]*"]
  pull_request:

permissions:
  contents: read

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
      - run: .ci/run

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
      - run: deploy/release
      - uses: actions/upload-artifact@v4
        with:
          name: shoal-${{ github.ref_name }}
          path: build/artifacts
          if-no-files-found: error
