# Runs parts of .ci/run. The other workflows call it.
name: checks

on:
  workflow_call:
    inputs:
      parts:
        description: arguments of .ci/run; none for the gate
        type: string
        default: ""
      minutes:
        description: time after which the job is cancelled
        type: number
        required: true

permissions:
  contents: read

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: ${{ inputs.minutes }}
    # The script installs Debian packages, and some long parts need root. Some tests create network namespaces and mounts.
    container:
      image: golang:1.26-bookworm
      options: --init --privileged
    env:
      PARTS: ${{ inputs.parts }}
      NAME: ${{ inputs.parts || 'gate' }}
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0 # the checks build the released commits
          persist-credentials: false
      - name: Let git read the clone, which belongs to another user
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/cache@v5
        with:
          path: |
            /go/bin
            /go/pkg/mod
            /root/.m2
            ~/.cache
            ~/.npm
          key: ${{ env.NAME }}-${{ hashFiles('go.sum', '.ci/run', 'bench/clients/*/go.sum', 'bench/clients/*/pom.xml') }}
          restore-keys: ${{ env.NAME }}-
      - if: inputs.parts == 'long'
        uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - name: Run the checks
        run: .ci/run $PARTS
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: logs-and-failing-inputs-${{ env.NAME }}
          include-hidden-files: true
          path: |
            .ci/cache/*.log
            /tmp/troupe-virtual-*.log
            **/testdata/fuzz
            **/testdata/rapid
