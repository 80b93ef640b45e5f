# Brings the machines to the head of main. It plans from what the machines report, so a run that was cancelled, queued
# or skipped loses nothing: the next one does its work.
# Last changed in starrocks-ha 0.6.0
name: deploy
on:
  push:
    branches: [main]
  workflow_dispatch:
permissions: {}
jobs:
  # By hand all clusters, after a push those that changed since the last deploy that ended well.
  clusters:
    if: github.ref == 'refs/heads/main'
    runs-on: ${{ vars.STARROCKS_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 5
    permissions:
      actions: read
      contents: read
    outputs:
      clusters: ${{ steps.clusters.outputs.clusters }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: main
          fetch-depth: 0
          persist-credentials: false
      - id: clusters
        uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          mode: clusters
  cluster:
    needs: clusters
    if: needs.clusters.outputs.clusters != '[]'
    name: ${{ matrix.cluster || 'cluster' }}
    strategy:
      fail-fast: false
      matrix:
        cluster: ${{ fromJSON(needs.clusters.outputs.clusters) }}
    permissions:
      actions: read
      contents: read
    uses: ./.github/workflows/deploy-cluster.yml # zizmor: ignore[self-repository] Enterprise Server and act know no other form
    with:
      cluster: ${{ matrix.cluster }}
      environment: starrocks${{ matrix.cluster && format('-{0}', matrix.cluster) }}
    secrets: inherit # zizmor: ignore[secrets-inherit] GitHub hands on the secrets of an environment in no other way
