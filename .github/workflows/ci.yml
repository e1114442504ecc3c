name: CI
on:
  push:
    branches: ["**"]
  pull_request:
  workflow_call:
permissions:
  contents: read
jobs:
  ci:
    strategy:
      fail-fast: false
      matrix:
        part: [static, test, simulator, slow-unit, slow-e2e, timed]
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    container:
      image: node:20-bookworm # .ci/run installs Node 26 beside it.
      # The tests mount small file systems, create namespaces, and leave killed processes for init to reap.
      options: --privileged --init
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The upgrade tests build the earlier releases.
          persist-credentials: false
      - uses: ./.github/actions/setup
      - run: bash .ci/run ${{ matrix.part }}
