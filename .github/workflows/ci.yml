# This repository's own tests for each change. nightly.yml runs the others.
name: ci
on:
  pull_request:
  push:
    branches: [main]
permissions: {}
jobs:
  scope:
    runs-on: ${{ vars.STARROCKS_PULL_REQUEST_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 5
    permissions:
      contents: read
    outputs:
      quick: ${{ steps.scope.outputs.quick }}
      all: ${{ steps.scope.outputs.all }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0
      - id: scope
        run: node .ci/scope.mjs

  test:
    needs: scope
    if: needs.scope.outputs.quick == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: '26'
      - if: needs.scope.outputs.all == 'true'
        run: bash .ci/in-debian --only lint,quick
      - if: needs.scope.outputs.all != 'true'
        run: npm ci && npm test

  lab:
    needs: scope
    if: needs.scope.outputs.all == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: '26'
      # The other jobs have the other phases.
      - run: bash .ci/in-debian --only equipped,searches,mutations,lab
        env:
          CHANGE_BASE: ${{ github.event.pull_request.base.sha || github.event.before }}

  stories:
    needs: scope
    if: needs.scope.outputs.all == 'true'
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    permissions:
      contents: read
    strategy:
      fail-fast: false
      matrix:
        # Vitest divides the files of the project `sandbox` by their names. The jobs above run the sandbox's other stories.
        shard: [1/4, 2/4, 3/4, 4/4]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: '26'
      - run: bash .ci/in-debian --stories "$SHARD"
        env:
          SHARD: ${{ matrix.shard }}
