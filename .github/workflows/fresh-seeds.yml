# SPDX-License-Identifier: Apache-2.0
# CI's fixed seeds find only regressions. Random ones find the faults that nobody has seen yet.
name: Fresh seeds
on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
permissions:
  contents: read

jobs:
  simulator:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    container: debian:13
    steps:
      - uses: actions/checkout@v4
      - name: Run ten minutes in each mode
        run: tests/run.sh --fresh 120
      - name: Keep the reports and the shrunk plans
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs
          path: build/test-logs
