# One thing done by hand, through the same observation, gates, lock and report as a deploy. The machines' own lock keeps it
# apart from a deploy that runs; it does not queue behind one that waits.
#
# `plan` is always a dry run, and is all that a verb needs that only looks. Only `repair` can change something, and it never
# starts without `approve`.
# Last changed in starrocks-ha 0.13.0
name: repair
run-name: ${{ inputs.dry-run && 'dry run of ' || '' }}${{ inputs.verb }} by @${{ github.actor }}
on:
  workflow_dispatch:
    inputs:
      # The form shows only the descriptions, and advice names the fields. So each description begins with its name.
      verb:
        description: "verb: Begin with verify, which changes nothing and names the next step. start is for a stopped node, restart for a hung one, rejoin for broken data, and deploy for a missing container. plan, diagnose, logs and history only look."
        type: choice
        required: true
        default: plan
        options: [plan, deploy, restart, reboot, register, drop, rejoin, recover, verify, diagnose, logs, stop, start, adopt, unlock, backup, restore, password, history, destroy]
      hosts:
        description: "hosts: Addresses, separated by commas; empty for all. For recover, the machines that are lost."
        type: string
        default: ''
      reason:
        description: "reason: Why you run this. The history keeps it."
        type: string
        required: true
      dry-run:
        description: "Dry run: only show the plan. Untick this box to change something."
        type: boolean
        default: true
      service:
        description: "service: starrocks-fe, starrocks-be, starrocks-be-1 …; empty for all."
        type: string
        default: ''
      cluster:
        description: "cluster: Its folder in clusters/; empty for the cluster at the top of the repository."
        type: string
        default: ''
      what:
        description: "what: For restore, all, a database, or a table such as sales.orders; a dry run without it lists the backups. For recover, accept-loss or empty. For deploy, ignore-window or empty. allow-outage and interrupt-jobs accept that harm for this run."
        type: string
        default: ''
      from:
        description: "from: For restore, the name of the backup; empty for the newest."
        type: string
        default: ''
      databases:
        description: "databases: For backup, and for restore of all, only these, separated by commas."
        type: string
        default: ''
      before:
        description: "before: For reboot, a shell command for each machine before it reboots, for example apt-get update && DEBIAN_FRONTEND=noninteractive apt-get -y -o Dpkg::Options::=--force-confold upgrade"
        type: string
        default: ''
permissions: {}
jobs:
  plan:
    if: github.ref == 'refs/heads/main'
    runs-on: ${{ vars.STARROCKS_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 60
    environment:
      name: starrocks${{ inputs.cluster && format('-{0}', inputs.cluster) }}
    permissions:
      contents: read
    outputs:
      needs-approval: ${{ steps.plan.outputs.needs-approval }}
      approval: ${{ steps.plan.outputs.approval }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: main
          fetch-depth: 0
          persist-credentials: false
      - id: plan
        uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          dry-run: true
          for-approval: ${{ !inputs.dry-run }}
          mode: ${{ inputs.verb }}
          cluster-name: ${{ inputs.cluster }}
          hosts: ${{ inputs.hosts }}
          service: ${{ inputs.service }}
          before: ${{ inputs.before }}
          what: ${{ inputs.what }}
          from: ${{ inputs.from }}
          databases: ${{ inputs.databases }}
          reason: ${{ inputs.reason }}
          ssh-key: ${{ secrets.SSH_PRIVATE_KEY }}
          ssh-passphrase: ${{ secrets.SSH_PASSPHRASE }}
          starrocks-password: ${{ secrets.STARROCKS_PASSWORD }}
          starrocks-password-new: ${{ secrets.STARROCKS_PASSWORD_NEW }}
        env:
          BACKUP_ACCESS_KEY: ${{ secrets.BACKUP_ACCESS_KEY }}
          BACKUP_SECRET_KEY: ${{ secrets.BACKUP_SECRET_KEY }}
          RESTORE_ACCESS_KEY: ${{ secrets.RESTORE_ACCESS_KEY }}
          RESTORE_SECRET_KEY: ${{ secrets.RESTORE_SECRET_KEY }}
          RESTORE_ENDPOINT: ${{ vars.RESTORE_ENDPOINT }}
          RESTORE_REGION: ${{ vars.RESTORE_REGION }}
      - if: always() && steps.plan.outputs.report != '' && (github.server_url == 'https://github.com' || endsWith(github.server_url, '.ghe.com'))
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        continue-on-error: true # No job needs the artifact, and the storage may be full.
        with:
          name: ${{ inputs.verb }}${{ steps.plan.outputs.needs-approval == 'true' && '-plan' || '' }}-${{ github.run_attempt }}
          path: ${{ steps.plan.outputs.report }}
  approve:
    needs: plan
    # Not `== 'true'`: GitHub empties an output in which it sees the text of a secret.
    if: needs.plan.outputs.needs-approval != 'false'
    runs-on: ${{ vars.STARROCKS_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 5
    environment:
      name: starrocks${{ inputs.cluster && format('-{0}', inputs.cluster) }}-approval
    permissions: {}
    outputs:
      attempt: ${{ github.run_attempt }}
    steps:
      - run: echo 'The next job says who approved this run, if anybody did.'
  repair:
    needs: [plan, approve]
    runs-on: ${{ vars.STARROCKS_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 350
    environment:
      name: starrocks${{ inputs.cluster && format('-{0}', inputs.cluster) }}
    permissions:
      actions: read
      contents: read
    outputs:
      changed: ${{ steps.repair.outputs.changed }}
      changed-hosts: ${{ steps.repair.outputs.changed-hosts }}
      outcome: ${{ steps.repair.outputs.outcome }}
    steps:
      # Everybody with write access can run this job again alone, for 30 days, and GitHub then asks nobody.
      - if: needs.approve.outputs.attempt != github.run_attempt
        run: echo '::error::This attempt has no approval. Choose "Re-run all jobs".' && exit 1
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: main
          fetch-depth: 0
          persist-credentials: false
      - id: repair
        uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          dry-run: ${{ inputs.dry-run }}
          approved: ${{ needs.plan.outputs.approval || 'lost' }}
          mode: ${{ inputs.verb }}
          cluster-name: ${{ inputs.cluster }}
          hosts: ${{ inputs.hosts }}
          service: ${{ inputs.service }}
          before: ${{ inputs.before }}
          what: ${{ inputs.what }}
          from: ${{ inputs.from }}
          databases: ${{ inputs.databases }}
          reason: ${{ inputs.reason }}
          ssh-key: ${{ secrets.SSH_PRIVATE_KEY }}
          ssh-passphrase: ${{ secrets.SSH_PASSPHRASE }}
          starrocks-password: ${{ secrets.STARROCKS_PASSWORD }}
          starrocks-password-new: ${{ secrets.STARROCKS_PASSWORD_NEW }}
        env:
          BACKUP_ACCESS_KEY: ${{ secrets.BACKUP_ACCESS_KEY }}
          BACKUP_SECRET_KEY: ${{ secrets.BACKUP_SECRET_KEY }}
          RESTORE_ACCESS_KEY: ${{ secrets.RESTORE_ACCESS_KEY }}
          RESTORE_SECRET_KEY: ${{ secrets.RESTORE_SECRET_KEY }}
          RESTORE_ENDPOINT: ${{ vars.RESTORE_ENDPOINT }}
          RESTORE_REGION: ${{ vars.RESTORE_REGION }}
      - if: always() && steps.repair.outputs.report != '' && (github.server_url == 'https://github.com' || endsWith(github.server_url, '.ghe.com'))
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        continue-on-error: true # No job needs the artifact, and the storage may be full.
        with:
          name: ${{ inputs.verb }}-${{ github.run_attempt }}
          path: ${{ steps.repair.outputs.report }}
