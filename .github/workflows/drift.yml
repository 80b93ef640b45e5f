# Looks whether the machines are as declared, and keeps one issue about it. In a file of its own: GitHub switches off a
# whole workflow when its schedule has slept for 60 days.
# Last changed in starrocks-ha 0.6.0
name: drift
on:
  schedule:
    - cron: '17 */6 * * *'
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
      clusters: ${{ steps.clusters.outputs.clusters }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: main
          persist-credentials: false
      - id: clusters
        uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          mode: clusters
  drift:
    needs: clusters
    name: drift ${{ matrix.cluster }}
    strategy:
      fail-fast: false
      matrix:
        cluster: ${{ fromJSON(needs.clusters.outputs.clusters) }}
    runs-on: ${{ vars.STARROCKS_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 20
    environment:
      name: starrocks${{ matrix.cluster && format('-{0}', matrix.cluster) }}
    # Two looks at once could both open the issue.
    concurrency:
      group: starrocks${{ matrix.cluster && format('-{0}', matrix.cluster) }}-drift
      cancel-in-progress: false
    permissions:
      actions: read
      contents: read
      issues: write
    outputs:
      changed: ${{ steps.drift.outputs.changed }}
      outcome: ${{ steps.drift.outputs.outcome }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: main
          fetch-depth: 0
          persist-credentials: false
      - id: drift
        uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          mode: drift
          skip-until-set-up: true
          cluster-name: ${{ matrix.cluster }}
          ssh-key: ${{ secrets.SSH_PRIVATE_KEY }}
          ssh-passphrase: ${{ secrets.SSH_PASSPHRASE }}
          starrocks-password: ${{ secrets.STARROCKS_PASSWORD }}
        env:
          BACKUP_ACCESS_KEY: ${{ secrets.BACKUP_ACCESS_KEY }}
          BACKUP_SECRET_KEY: ${{ secrets.BACKUP_SECRET_KEY }}
      # Later runs look for this step by its name, to tell a key that was never set from one that is lost.
      - name: Not set up yet
        if: steps.drift.outputs.not-set-up == 'true'
        run: echo 'The summary has the steps that are missing.'
      - name: Fail while the cluster has a failure
        if: steps.drift.outputs.report != ''
        env:
          REPORT: ${{ steps.drift.outputs.report }}
        run: |
          if [ -s "$REPORT/failures.txt" ]; then
            echo '::error::The cluster has a failure. See the summary and the drift issue.' && exit 1
          fi
