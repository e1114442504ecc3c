name: Release
on:
  push:
    tags: ["v*"]
permissions:
  contents: read
jobs:
  pack:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 20
      - run: bash .ci/pack-release "$GITHUB_REF_NAME" tmp/release
      - uses: actions/upload-artifact@v4
        with:
          name: release
          path: tmp/release
  ci:
    needs: pack
    uses: ./.github/workflows/ci.yml
  soak:
    needs: pack
    uses: ./.github/workflows/soak.yml
    with:
      whole-round: true
  draft:
    needs: [ci, soak]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v5
        with:
          name: release
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file notes.md ./*.tgz SHA256SUMS
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
