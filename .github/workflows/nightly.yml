name: nightly

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    uses: ./.github/workflows/checks.yml
    with:
      parts: long
      minutes: 240
  govulncheck:
    uses: ./.github/workflows/checks.yml
    with:
      parts: govulncheck
      minutes: 20
  # This job needs the runner's own Docker, so it does not run in the container of the workflow checks.
  engines:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the checks build the newest released commit
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: "1.26"
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: azure/setup-helm@v4
      - uses: helm/kind-action@v1
      # The runner has Docker, a JDK, Maven and Python. With its variable CI=true, the script installs mmdebstrap through sudo.
      - name: Fetch and build
        run: .ci/run prepare
      - name: Run the checks
        run: .ci/run engines
