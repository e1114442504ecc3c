name: Set up the soak
description: Installs what the long suites need in a Debian container with Node
runs:
  using: composite
  steps:
    - uses: ./.github/actions/setup
    - uses: actions/setup-go@v6
      with:
        go-version: stable
        cache: false
    - run: |
        bash .ci/install-soak /opt/soak/bin
        echo /opt/soak/bin >> "$GITHUB_PATH"
        apt-get install -y -qq --no-install-recommends default-jdk-headless maven python3-pip python3-venv
        npm ci
      shell: bash
