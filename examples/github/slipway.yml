# Copy this to .github/workflows in the repository of your cluster file. docs/manual/ci.md explains it.
#
# It needs a runner that reaches the machines by SSH, and has slipway, the bundle and gh.
# The cluster file has ssh { private_key = "env:SSH_KEY" }, and known_hosts is committed beside it.
name: Cluster
on:
  pull_request:
  push:
    branches: [main]
  schedule:
    - cron: "17 3 * * *"
permissions:
  contents: read
env:
  SLIPWAY_KEYS_IN_MEMORY: "true"
defaults:
  run:
    shell: bash

jobs:
  plan:
    # A job that can plan is root on every machine, so forks get none.
    if: github.event_name == 'pull_request' && github.event.pull_request.head.repo.full_name == github.repository
    runs-on: self-hosted
    permissions:
      contents: read
      pull-requests: write
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # Slipway looks for the commit of the last apply
          persist-credentials: false
      - run: slipway fmt --check && slipway validate
      - name: Plan
        env:
          SSH_KEY: ${{ secrets.SSH_KEY }}
        run: slipway plan -o markdown --out cluster.plan >plan.md || [ $? -eq 2 ] # 2 means changes
      - uses: actions/upload-artifact@v4
        with:
          name: plan-${{ github.event.pull_request.head.sha }}
          path: cluster.plan
          overwrite: true
      - name: Comment
        env:
          GH_TOKEN: ${{ github.token }}
          NUMBER: ${{ github.event.pull_request.number }}
        run: gh pr comment "$NUMBER" --body-file plan.md

  apply:
    if: github.event_name == 'push'
    runs-on: self-hosted
    concurrency: cluster
    permissions:
      actions: read
      contents: read
      pull-requests: read
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Fetch the plan that was reviewed
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          head=$(gh api "repos/$GITHUB_REPOSITORY/commits/$GITHUB_SHA/pulls" --jq '.[0].head.sha // empty')
          run=$(gh api "repos/$GITHUB_REPOSITORY/actions/artifacts?name=plan-$head" \
            --jq '[.artifacts[].workflow_run | select(.head_repository_id == .repository_id)][0].id // empty')
          if [ -z "$run" ]; then
            echo "::error::This commit has no reviewed plan. Open a pull request."
            exit 1
          fi
          gh run download "$run" --name "plan-$head"
      - name: Apply
        env:
          SSH_KEY: ${{ secrets.SSH_KEY }}
        run: slipway apply cluster.plan
      - name: Keep the snapshots of etcd, which are encrypted
        if: always()
        uses: actions/upload-artifact@v4
        with:
          name: snapshots
          path: .slipway/*/snapshots/*.slipway
          include-hidden-files: true
          if-no-files-found: ignore
          overwrite: true

  drift:
    if: github.event_name == 'schedule'
    runs-on: self-hosted
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - name: Look for drift and faults
        env:
          SSH_KEY: ${{ secrets.SSH_KEY }}
        run: slipway plan && slipway status
