# ./test for every change, and every part of the soak each night.
name: test

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    # The tests need the packages of Debian 12. Labs need namespaces, cgroups and loop devices.
    container: &debian
      image: debian:12
      options: --privileged --init --cgroupns=host --volume /dev:/dev
    steps:
      - &git
        name: Install git, so that the checkout is a repository
        run: |
          apt-get -qq update && apt-get -qq -y install git ca-certificates bzip2
          git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - &checkout
        uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false
      - run: ./test --strict

  parts:
    if: github.event_name == 'schedule' || github.event_name == 'workflow_dispatch'
    runs-on: ubuntu-24.04
    outputs:
      names: ${{ steps.read.outputs.names }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: read
        name: Read the parts of the soak
        run: |
          names=$(python3 -c 'import json, sys, tomllib; print(json.dumps([*tomllib.load(sys.stdin.buffer)]))' <tests/soak.toml)
          echo "names=$names" >>"$GITHUB_OUTPUT"

  soak:
    needs: parts
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    container: *debian
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.parts.outputs.names) }}
    steps:
      - *git
      - *checkout
      - run: ./test --strict --soak "$PART"
        env:
          PART: ${{ matrix.part }}
      - name: Keep the record, so that somebody can commit its new line
        if: always()
        uses: actions/upload-artifact@v4
        with:
          name: soak-record-${{ matrix.part }}
          path: tests/soak-record.jsonl
