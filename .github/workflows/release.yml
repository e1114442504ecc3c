# npm trusts this workflow by the name of its file (docs/inside/releasing.md).
name: Release
on:
  push:
    tags: ["v*"]
  workflow_dispatch: # A run that is started by hand is a dry run.
permissions:
  contents: read
concurrency: release-${{ github.ref }}
defaults:
  run:
    shell: bash # Naming the shell turns on pipefail.
jobs:
  pack:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    outputs:
      node: ${{ steps.record.outputs.node }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - id: record
        run: jq -r '"node=" + .node' .ci/release.json >> "$GITHUB_OUTPUT"
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ steps.record.outputs.node }}
      - run: bash .ci/pack-release "$TAG" "$RUNNER_TEMP/release"
        env:
          TAG: ${{ github.event_name == 'push' && github.ref_name || '--dry-run' }}
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: ${{ runner.temp }}/release
          overwrite: true
  # Each image is built and started on a machine of its own architecture.
  image:
    needs: pack
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ needs.pack.outputs.node }}
      - run: bash .ci/pack-image "$RUNNER_TEMP/image"
      - uses: actions/upload-artifact@v4
        with:
          name: release-image-${{ matrix.runner }}
          path: ${{ runner.temp }}/image
          overwrite: true
  wasm:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    container: rust:1-bookworm
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: bash .ci/check-wasm
  # This job finds out before the hours of tests whether npm trusts the workflow.
  check-npm:
    needs: pack
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      id-token: write
    steps:
      - if: ${{ github.event.repository.private }}
        run: |
          echo "npm accepts provenance only from a public repository." >&2
          exit 1
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ needs.pack.outputs.node }}
      - uses: actions/download-artifact@v5
        with:
          name: release
          path: ${{ runner.temp }}/release
      - run: bash .ci/publish-release --check "$RUNNER_TEMP/release"
  ci:
    needs: check-npm
    uses: ./.github/workflows/ci.yml
  soak:
    needs: [pack, check-npm]
    strategy:
      fail-fast: false
      matrix:
        part: [1, 2, 3, 4, 5, 6, 7, 8]
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      image: node:${{ needs.pack.outputs.node }}-bookworm
      options: --privileged --init --shm-size 1g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The upgrade tests build the earlier releases.
          persist-credentials: false
      - uses: ./.github/actions/setup-soak
      - run: npm run -s soak -- --release --skip-manual --jobs 2 --part ${{ matrix.part }}/${{ strategy.job-total }}
      - if: ${{ always() }}
        uses: actions/upload-artifact@v4
        with:
          name: soak-${{ matrix.part }}
          path: tmp/soak
          overwrite: true
  # Only all parts together show whether every task has run and every coverage probe was reached.
  verdict:
    needs: [pack, check-npm, soak]
    if: ${{ !cancelled() && needs.check-npm.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ needs.pack.outputs.node }}
      - uses: actions/download-artifact@v5
        with:
          pattern: soak-*
          path: tmp/soak
      - run: npm ci
      - run: npm run -s soak -- --release --skip-manual --merge | tee -a "$GITHUB_STEP_SUMMARY"
  publish:
    needs: [pack, image, wasm, ci, soak, verdict]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
      id-token: write # npm accepts this token in place of a login, and signs the provenance with it.
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      # `registry-url` is left out, because its placeholder for a token would turn a refused login into a misleading 404.
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ needs.pack.outputs.node }}
      - uses: actions/download-artifact@v5
        with:
          pattern: release*
          merge-multiple: true
          path: ${{ runner.temp }}/release
      - run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          bash .ci/publish-release "$MODE" "$RUNNER_TEMP/release"
        env:
          MODE: ${{ github.event_name == 'push' && '--publish' || '--dry-run' }}
          GH_TOKEN: ${{ github.token }}
