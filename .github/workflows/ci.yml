# SPDX-License-Identifier: Apache-2.0
name: CI
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.head_ref || github.sha }}
  cancel-in-progress: true

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    container:
      image: debian:13
      # The tests of faults make network namespaces and loop devices.
      options: --privileged --volume /dev:/dev
    steps:
      - name: Install what the checkout and the cache need
        run: |
          apt-get update && apt-get install -y --no-install-recommends ca-certificates git zstd
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the last release is built from the history
      - name: Restore the compiler's and the lint's cache
        uses: actions/cache@v4
        with:
          path: |
            ~/.cache/ccache
            ~/.cache/kraft-lint
          key: ci-${{ github.sha }}
          restore-keys: ci-
      - run: .ci/run
      - name: Keep the logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs
          path: build/test-logs
