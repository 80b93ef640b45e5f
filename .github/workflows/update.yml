# Looks once a week for a newer release of the program that deploys this cluster, and keeps one pull request with it. The
# pull request says which nodes a deploy of the update would restart. Nothing is ever downloaded in a deploy.
# Last changed in starrocks-ha 0.6.0
name: update
on:
  schedule:
    - cron: '41 5 * * 1'
  workflow_dispatch:
permissions: {}
jobs:
  update:
    if: github.ref == 'refs/heads/main'
    runs-on: ${{ vars.STARROCKS_PULL_REQUEST_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 10
    # Two looks at once could both open the pull request.
    concurrency:
      group: starrocks-update
      cancel-in-progress: false
    permissions:
      contents: write
      pull-requests: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: main
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          mode: update
