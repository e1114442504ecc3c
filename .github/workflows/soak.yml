name: Soak
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    concurrency: soak-${{ github.ref }}
    container:
      image: node:26-bookworm
      options: --privileged --init --shm-size 1g
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # The upgrade tests build the earlier releases.
          persist-credentials: false
      - uses: ./.github/actions/setup-soak
      - uses: actions/cache/restore@v4
        with:
          path: |
            tmp/soak/round.json
            tmp/soak/seeds.generated.json
          key: soak-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: soak-
      - run: npm run -s soak -- --jobs 2 --skip-manual --minutes 240 | tee -a "$GITHUB_STEP_SUMMARY"
        shell: bash # Naming the shell turns on pipefail.
      - if: ${{ always() }}
        uses: actions/cache/save@v4
        with:
          path: |
            tmp/soak/round.json
            tmp/soak/seeds.generated.json
          key: soak-${{ github.run_id }}-${{ github.run_attempt }}
      - if: ${{ failure() || cancelled() }} # A timeout cancels the job.
        uses: actions/upload-artifact@v4
        with:
          name: soak-logs
          path: tmp/soak
          overwrite: true
