# Copies the data of each cluster whose cluster.yaml has `backup` into its bucket. In a file of its own: GitHub switches off
# a whole workflow when its schedule has slept for 60 days. The drift issue says when a backup is late.
# Last changed in starrocks-ha 0.6.0
name: backup
on:
  schedule:
    - cron: '23 1 * * *'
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
      clusters: ${{ steps.clusters.outputs.backed-up }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: main
          persist-credentials: false
      - id: clusters
        uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          mode: clusters
  # Each backup replaces the oldest one. Without this job, everybody with write access could replace them all in an hour.
  approve:
    needs: clusters
    if: needs.clusters.outputs.clusters != '[]' && (github.event_name != 'schedule' || github.run_attempt != 1)
    name: approve ${{ matrix.cluster }}
    strategy:
      matrix:
        cluster: ${{ fromJSON(needs.clusters.outputs.clusters) }}
    runs-on: ${{ vars.STARROCKS_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 5
    environment:
      name: starrocks${{ matrix.cluster && format('-{0}', matrix.cluster) }}-approval
    permissions: {}
    outputs:
      attempt: ${{ github.run_attempt }}
    steps:
      - run: echo 'The next job says who approved this run, if anybody did.'
  backup:
    needs: [clusters, approve]
    # GitHub fails a job for no cluster at all.
    if: ${{ !cancelled() && needs.clusters.result == 'success' && needs.clusters.outputs.clusters != '[]' }}
    name: backup ${{ matrix.cluster }}
    strategy:
      fail-fast: false
      matrix:
        cluster: ${{ fromJSON(needs.clusters.outputs.clusters) }}
    runs-on: ${{ vars.STARROCKS_RUNNER || 'ubuntu-24.04' }}
    # GitHub's own runners allow no more than six hours. StarRocks goes on copying, and the next run completes the backup.
    timeout-minutes: 350
    environment:
      name: starrocks${{ matrix.cluster && format('-{0}', matrix.cluster) }}
    # StarRocks makes one backup of a database at a time.
    concurrency:
      group: starrocks${{ matrix.cluster && format('-{0}', matrix.cluster) }}-backup
      cancel-in-progress: false
    permissions:
      actions: read
      contents: read
    outputs:
      changed: ${{ steps.backup.outputs.changed }}
      outcome: ${{ steps.backup.outputs.outcome }}
    steps:
      - if: (github.event_name != 'schedule' || github.run_attempt != 1) && (needs.approve.result != 'success' || needs.approve.outputs.attempt != github.run_attempt)
        run: echo '::error::This attempt has no approval. Choose "Re-run all jobs".' && exit 1
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: main
          fetch-depth: 0
          persist-credentials: false
      - id: backup
        uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          mode: backup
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
        if: steps.backup.outputs.not-set-up == 'true'
        run: echo 'The summary has the steps that are missing.'
