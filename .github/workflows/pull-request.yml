name: Pull request
on:
  pull_request:
  push:
    branches: [main]
permissions:
  contents: read
jobs:
  test:
    uses: ./.github/workflows/make.yml
    with:
      command: .ci/run && make docs
      minutes: 90
