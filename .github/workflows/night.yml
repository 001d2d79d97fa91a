name: Night
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  vulncheck:
    uses: ./.github/workflows/make.yml
    with:
      command: make vulncheck
      minutes: 60
  torture:
    uses: ./.github/workflows/make.yml
    with:
      command: make torture FOR=4h
      minutes: 360
      keep: docs/results
