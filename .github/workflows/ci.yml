# Runs the gate, the sweep and a smoke test of the package for each change, and the release check and the search for new faults every night.
# It publishes nothing, and needs no secret.
name: CI

on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.event.pull_request.number || github.run_id }}
  cancel-in-progress: true

defaults:
  run:
    shell: bash

jobs:
  test:
    name: ${{ matrix.part }}
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ github.event_name == 'schedule' && 350 || 90 }}
    strategy:
      fail-fast: false
      matrix:
        part: >-
          ${{ fromJSON(github.event_name == 'schedule' && '["release","search"]'
          || '["gate","sweep 1/8","sweep 2/8","sweep 3/8","sweep 4/8","sweep 5/8","sweep 6/8","sweep 7/8","sweep 8/8"]') }}
    steps:
      # The tests need git's list of files, but no history: earlier releases are stored in test/released.
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: ${{ runner.temp }}/micromamba-bin/micromamba
          init-shell: none
          generate-run-shell: false
          post-cleanup: none
      - name: Prepare the runner's kernel
        # Ubuntu restricts the user namespaces that a worker's sandbox needs.
        run: |
          sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
          sudo modprobe -a loop tun veth bridge nf_tables
      # Ubuntu lacks some of the packages that .ci/run installs. For example, its Chromium is a snap.
      - name: Run .ci/run as root on Debian
        timeout-minutes: ${{ github.event_name == 'schedule' && 340 || 80 }}
        env:
          PART: ${{ matrix.part }}
        run: |
          options=(
            # Tests create namespaces and mounts. A new loop device appears only in the host's /dev.
            --privileged --volume /dev:/dev
            # Unless process 1 reaps orphans, a killed process seems to be alive.
            --init
            # Skein warns about data on overlayfs, and buildah cannot store images there.
            --volume /tmp --volume /skein --workdir /skein
            --ulimit nofile=65536
            --volume "$PWD:/checkout:ro"
            --volume "$RUNNER_TEMP/logs:/skein/out/ci"
            --volume "$RUNNER_TEMP/micromamba-bin/micromamba:/usr/local/bin/micromamba:ro"
            --env DEBIAN_FRONTEND=noninteractive --env LANG=C.UTF-8
            # A search that is run again keeps its seeds, so that it cannot pass by dropping one that failed.
            --env "SKEIN_SEED=$((GITHUB_RUN_ID * 16 % 2 ** 30))"
          )
          # The copy belongs to root, because git refuses another user's repository.
          docker run --rm "${options[@]}" node:26-bookworm \
            bash -c "cp -r /checkout/. . && .ci/run $PART"
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: logs-${{ strategy.job-index }}
          path: ${{ runner.temp }}/logs
          retention-days: 14

  smoke:
    runs-on: ${{ matrix.os }}
    timeout-minutes: 30
    strategy:
      fail-fast: false
      matrix:
        os: [macos-latest, windows-latest, ubuntu-latest]
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-node@v6
        with:
          node-version: 26
      - run: npm ci
      - name: Run the first job from a tarball
        run: npm run try-package 2>&1 | tee smoke.log
      - name: Run the first job from a git URL
        if: runner.os == 'Linux'
        run: |
          git branch candidate
          npm run try-package -- "git+file://$PWD#candidate" 2>&1 | tee -a smoke.log
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: logs-${{ matrix.os }}
          path: smoke.log
          retention-days: 14
