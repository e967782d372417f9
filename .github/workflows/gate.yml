name: gate

on:
  push:
    branches: ["**"] # the workflow release runs the gate for a tag
  pull_request:

permissions:
  contents: read

concurrency:
  group: gate-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

jobs:
  gate:
    uses: ./.github/workflows/checks.yml
    with:
      minutes: 60
