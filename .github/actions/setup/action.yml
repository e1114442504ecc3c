name: Set up the container
description: Prepares a Debian container with Node for the scripts in .ci
runs:
  using: composite
  steps:
    - uses: mamba-org/setup-micromamba@v2
      with:
        micromamba-binary-path: /usr/local/bin/micromamba
        init-shell: none
    # The workspace belongs to the runner's user, and the tests read the history as root.
    - run: git config --system --add safe.directory '*'
      shell: bash
