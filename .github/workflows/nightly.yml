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
        part: [models, seeds, processes, upgrades, sanitizers, fuzz, planted, kafka, optional]
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: debian:13
      # The tests of faults make network namespaces and loop devices. Docker and the kubelet make control groups, and keep
      # their layers on volumes, because an overlay cannot lie on the container's own.
      options: --privileged --cgroupns host --volume /dev:/dev --volume /var/lib/docker --volume /var/tmp/tests
    env:
      KRAFT_REQUIRE_TOOLS: 'yes' # a test of the chart, the image or S3 fails instead of skipping
    steps:
      - name: Install what the checkout needs
        run: |
          apt-get update && apt-get install -y --no-install-recommends ca-certificates git
          git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the earlier releases are built from the history
      - name: Install micromamba, which the tests ask for Helm, Kubernetes, MinIO and Garage
        if: matrix.part == 'processes' || matrix.part == 'optional'
        uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
          generate-run-shell: false
          post-cleanup: none
      - name: Install and start what the tests of the image and the kubelet need
        if: matrix.part == 'optional'
        run: |
          apt-get install -y --no-install-recommends docker.io docker-cli docker-buildx docker-compose \
            containerd containernetworking-plugins iptables netcat-openbsd qemu-user-static rustup xz-utils
          rustup default stable # Debian's Rust is too old for Testcontainers
          echo PYTEST_DEBUG_TEMPROOT=/var/tmp/tests >>"$GITHUB_ENV"
          setsid dockerd >/var/log/dockerd.log 2>&1 </dev/null &
          timeout 60 sh -c 'until docker info >/dev/null 2>&1; do sleep 1; done' || { cat /var/log/dockerd.log; exit 1; }
          docker compose -f deploy/compose.yaml -f deploy/compose.tiered.yaml pull s3
      - run: tests/run.sh --nightly ${{ matrix.part }}
      - name: Keep the logs
        if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: test-logs-${{ matrix.part }}
          path: build/test-logs
