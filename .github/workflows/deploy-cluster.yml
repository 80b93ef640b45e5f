# The deploy of one cluster: plan, approval, deploy. deploy.yml calls it for each cluster.
#
# No workflow sets `environment.deployment` or `concurrency.queue`, because Enterprise Server refuses a file with them.
# Last changed in starrocks-ha 0.13.0
name: deploy cluster
on:
  workflow_call:
    inputs:
      cluster:
        description: Its folder in clusters/; empty for the cluster at the top of the repository
        type: string
        required: true
      environment:
        description: Its environment, starrocks or starrocks-NAME
        type: string
        required: true
permissions: {}
jobs:
  plan:
    if: github.ref == 'refs/heads/main'
    runs-on: ${{ vars.STARROCKS_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 20
    environment:
      name: ${{ inputs.environment }}
    permissions:
      actions: read
      contents: read
    outputs:
      changed: ${{ steps.plan.outputs.changed }}
      approval: ${{ steps.plan.outputs.approval }}
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          # Not the commit of the event: an older run must not take the cluster back.
          ref: main
          fetch-depth: 0
          persist-credentials: false
      - id: plan
        uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          mode: plan
          skip-until-set-up: true
          cluster-name: ${{ inputs.cluster }}
          ssh-key: ${{ secrets.SSH_PRIVATE_KEY }}
          ssh-passphrase: ${{ secrets.SSH_PASSPHRASE }}
          starrocks-password: ${{ secrets.STARROCKS_PASSWORD }}
      # Later runs look for this step by its name, to tell a key that was never set from one that is lost.
      - name: Not set up yet
        if: steps.plan.outputs.not-set-up == 'true'
        run: echo 'The summary has the steps that are missing.'
  # In a job of its own that holds no concurrency group: a run that waits for a person must not hold up the others.
  approve:
    needs: plan
    if: needs.plan.outputs.changed == 'true'
    runs-on: ${{ vars.STARROCKS_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 5
    environment:
      name: ${{ inputs.environment }}-approval
    permissions: {}
    outputs:
      attempt: ${{ github.run_attempt }}
    steps:
      - run: echo 'The next job says who approved this run, if anybody did.'
  deploy:
    needs: [plan, approve]
    runs-on: ${{ vars.STARROCKS_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 350
    environment:
      name: ${{ inputs.environment }}
    concurrency:
      group: ${{ inputs.environment }}-deploy
      cancel-in-progress: false
    permissions:
      actions: read
      contents: read
    outputs:
      changed: ${{ steps.deploy.outputs.changed }}
      changed-hosts: ${{ steps.deploy.outputs.changed-hosts }}
      outcome: ${{ steps.deploy.outputs.outcome }}
    steps:
      # Everybody with write access can run this job again alone, for 30 days, and GitHub then asks nobody.
      - if: needs.approve.outputs.attempt != github.run_attempt
        run: echo '::error::This attempt has no approval. Choose "Re-run all jobs".' && exit 1
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          ref: main
          fetch-depth: 0
          persist-credentials: false
      - id: deploy
        uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          mode: deploy
          cluster-name: ${{ inputs.cluster }}
          # GitHub empties an output in which it sees the text of a secret: without a word, all would be approved.
          approved: ${{ needs.plan.outputs.approval || 'lost' }}
          ssh-key: ${{ secrets.SSH_PRIVATE_KEY }}
          ssh-passphrase: ${{ secrets.SSH_PASSPHRASE }}
          starrocks-password: ${{ secrets.STARROCKS_PASSWORD }}
      - if: always() && steps.deploy.outputs.report != '' && (github.server_url == 'https://github.com' || endsWith(github.server_url, '.ghe.com'))
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        continue-on-error: true # No job needs the artifact, and the storage may be full.
        with:
          name: deploy-${{ inputs.cluster && format('{0}-', inputs.cluster) }}${{ github.run_attempt }}
          path: ${{ steps.deploy.outputs.report }}
