# SPDX-License-Identifier: Apache-2.0
# The tests that CI leaves out, in a job for each part of `tests/run.sh --nightly`.
name: Nightly
on:
  schedule:
    - cron: '47 1 * * *'
  workflow_dispatch:
permissions:
  contents: read

jobs:
  part:
    strategy:
      fail-fast: false
      matrix:
        part: [models, seeds, processes, upgrades, sanitizers, fuzz, planted, optional]
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: debian:13
      # The tests of faults make network namespaces and loop devices.
      options: --privileged --volume /dev:/dev
    steps:
      - name: Install what the checkout needs
        run: |
          apt-get update && apt-get install -y --no-install-recommends ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the earlier releases are built from the history
      - run: tests/run.sh --nightly ${{ matrix.part }}
      - name: Keep the logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs-${{ matrix.part }}
          path: build/test-logs
