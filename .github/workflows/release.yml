# Publishes the tag v1.2.3 as a GitHub release: the package that people install and `npm run update` finds, the program as a
# single file, their checksums, and a proof of where they were built.
name: release
on:
  push:
    tags: ['v*']
permissions: {}
jobs:
  scope:
    runs-on: ${{ vars.STARROCKS_PULL_REQUEST_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 5
    permissions:
      contents: read
    outputs:
      all: ${{ steps.scope.outputs.all }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0
      - id: scope
        run: node .ci/scope.mjs

  tests:
    needs: scope
    if: needs.scope.outputs.all == 'true'
    permissions:
      actions: read
      contents: read
    uses: ./.github/workflows/nightly.yml # zizmor: ignore[self-repository] Enterprise Server and act know no other form
    with:
      part: others

  stories:
    needs: scope
    if: needs.scope.outputs.all == 'true'
    permissions:
      actions: read
      contents: read
    uses: ./.github/workflows/nightly.yml # zizmor: ignore[self-repository] Enterprise Server and act know no other form
    with:
      part: stories

  release:
    needs: [tests, stories]
    # Also after a failed story: `judge` requires those of the recommended release, and the notes report the others.
    # https://docs.github.com/en/actions/reference/workflows-and-actions/expressions#status-check-functions
    if: ${{ !cancelled() && needs.tests.result == 'success' }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      actions: read
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: '26'
          # What pull requests have cached must not get into a release.
          package-manager-cache: false
      - run: gh run download "$GITHUB_RUN_ID" --pattern 'stories-*' --dir "$RUNNER_TEMP/reports"
        env:
          GH_TOKEN: ${{ github.token }}
      - run: node .ci/release.mjs judge "$RUNNER_TEMP/reports"
      - run: npm ci
      - run: node .ci/release.mjs pack
      # A private repository has attestations only with Enterprise Cloud.
      - if: ${{ !github.event.repository.private }}
        uses: actions/attest-build-provenance@4d101475d8b20a2381f78447822ac1eab6504dd8 # v4.2.2
        with:
          subject-path: release/*
      - run: node .ci/release.mjs publish "$RUNNER_TEMP/reports"
        env:
          GITHUB_TOKEN: ${{ github.token }}
