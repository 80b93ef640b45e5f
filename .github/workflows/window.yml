# Takes the steps that a deploy has left for `restart_window`. It needs no approval of its own: the deploy has saved on the
# machines what was approved, and for which commit. In a file of its own: GitHub switches off a whole workflow when its
# schedule has slept for 60 days. The drift issue says when a change has missed its window.
# Last changed in starrocks-ha 0.13.0
name: window
on:
  # `compile` writes these times from restart_window. They begin six hours early, because GitHub may start a run that
  # late. Without a window, it is once a year, because GitHub needs a time.
  schedule:
    - cron: '2 0 1 1 *'
  # For an outside timer, or a person. Such a run does exactly what a scheduled one does.
  workflow_dispatch:
permissions: {}
jobs:
  clusters:
    if: github.ref == 'refs/heads/main'
    runs-on: ${{ vars.STARROCKS_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 5
    permissions:
      contents: read
    outputs:
      clusters: ${{ steps.clusters.outputs.in-window }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: main
          persist-credentials: false
      - id: clusters
        uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          mode: clusters
  window:
    needs: clusters
    if: needs.clusters.outputs.clusters != '[]'
    name: window ${{ matrix.cluster }}
    strategy:
      fail-fast: false
      matrix:
        cluster: ${{ fromJSON(needs.clusters.outputs.clusters) }}
    runs-on: ${{ vars.STARROCKS_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 350
    environment:
      name: starrocks${{ matrix.cluster && format('-{0}', matrix.cluster) }}
    # Not the group of deploys: a run that joins a group cancels the one that waits there.
    concurrency:
      group: starrocks${{ matrix.cluster && format('-{0}', matrix.cluster) }}-window
      cancel-in-progress: false
    permissions:
      actions: read
      contents: read
    outputs:
      changed: ${{ steps.window.outputs.changed }}
      outcome: ${{ steps.window.outputs.outcome }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: main
          fetch-depth: 0
          persist-credentials: false
      - id: window
        uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          mode: deploy
          only-waiting: true
          skip-until-set-up: true
          cluster-name: ${{ matrix.cluster }}
          ssh-key: ${{ secrets.SSH_PRIVATE_KEY }}
          ssh-passphrase: ${{ secrets.SSH_PASSPHRASE }}
          starrocks-password: ${{ secrets.STARROCKS_PASSWORD }}
      - name: Not set up yet
        if: steps.window.outputs.not-set-up == 'true'
        run: echo 'The summary has the steps that are missing.'
      - if: always() && steps.window.outputs.report != '' && (github.server_url == 'https://github.com' || endsWith(github.server_url, '.ghe.com'))
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        continue-on-error: true # No job needs the artifact, and the storage may be full.
        with:
          name: window-${{ matrix.cluster && format('{0}-', matrix.cluster) }}${{ github.run_attempt }}
          path: ${{ steps.window.outputs.report }}
