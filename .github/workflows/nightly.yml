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
