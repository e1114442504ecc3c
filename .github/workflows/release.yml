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
      - run: bash .ci/pack-image "$RUNNER_TEMP/release"
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: ${{ runner.temp }}/release
          overwrite: true
  ci:
    needs: pack
    uses: ./.github/workflows/ci.yml
  soak:
    needs: pack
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
    needs: [pack, soak]
    if: ${{ !cancelled() && needs.pack.result == 'success' }}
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
    needs: [pack, ci, soak, verdict]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
      packages: write
      id-token: write # npm signs the provenance with this token.
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: ${{ needs.pack.outputs.node }}
          registry-url: https://registry.npmjs.org
      - uses: actions/download-artifact@v5
        with:
          name: release
          path: ${{ runner.temp }}/release
      - run: |
          docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          helm registry login ghcr.io --username "$GITHUB_ACTOR" --password-stdin <<< "$GH_TOKEN"
          bash .ci/publish-release "$MODE" "$RUNNER_TEMP/release"
        env:
          MODE: ${{ github.event_name == 'push' && '--publish' || '--dry-run' }}
          GH_TOKEN: ${{ github.token }}
          NODE_AUTH_TOKEN: ${{ secrets.NPM_TOKEN }}
