# Brings generated/ up to date without a clone. On a branch, it also resolves conflicts with main there: GitHub starts no
# workflow for a pull request that has any. On main, it opens a pull request. No secret, no machine.
# Last changed in starrocks-ha 0.6.0
name: compile
on:
  workflow_dispatch:
permissions: {}
jobs:
  compile:
    runs-on: ${{ vars.STARROCKS_PULL_REQUEST_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 10
    permissions:
      contents: write
      pull-requests: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          mode: compile
