# Everything that is too long for a pull request: all tests with new seeds, and stories and bad days on real StarRocks.
# A release runs this workflow first. A private repository runs it at night only with the variable STARROCKS_NIGHTLY.
name: nightly
on:
  schedule: [{ cron: '23 1 * * *' }]
  workflow_dispatch:
  workflow_call:
    inputs:
      part:
        description: "`stories` for the stories on real StarRocks, or `others` for all other jobs"
        type: string
        required: true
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
        env:
          STARROCKS_NIGHTLY: ${{ vars.STARROCKS_NIGHTLY }}

  all:
    needs: scope
    if: needs.scope.outputs.all == 'true' && inputs.part != 'stories'
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    permissions:
      contents: read
    strategy:
      fail-fast: false
      matrix:
        shard: [1/4, 2/4, 3/4, 4/4]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: '26'
          package-manager-cache: false
      - run: bash .ci/in-debian --all "$SHARD"
        env:
          SHARD: ${{ matrix.shard }}

  starrocks:
    needs: scope
    if: needs.scope.outputs.all == 'true' && inputs.part != 'others'
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    permissions:
      contents: read
    strategy:
      fail-fast: false
      matrix:
        # The newest patch of each series that gets fixes, and that of the series after it.
        pair:
          - { release: 3.5.21, next: 4.0.18 }
          - { release: 4.0.18, next: 4.1.10 }
          - { release: 4.1.10, next: 4.2.2 }
          - { release: 4.2.2, next: '' }
        # Balanced by test/real/story-minutes.json. A test checks that each needs at most half of its time limit.
        shard: [1/11, 2/11, 3/11, 4/11, 5/11, 6/11, 7/11, 8/11, 9/11, 10/11, 11/11]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          fetch-depth: 0
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: '26'
          package-manager-cache: false
      - run: bash .ci/make-room
      - run: sudo apt-get update && sudo apt-get install -y acl busybox haproxy keepalived maven nftables openssh-server
      - run: npm ci
      - run: sudo env "PATH=$PATH" npm run test:real -- --release "$RELEASE" --next "$NEXT" --shard "$SHARD" --report report
        # Less than the job has, so that the next step still runs.
        timeout-minutes: 335
        env:
          RELEASE: ${{ matrix.pair.release }}
          NEXT: ${{ matrix.pair.next }}
          SHARD: ${{ matrix.shard }}
      - if: always()
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: stories-${{ strategy.job-index }}
          path: report
          overwrite: true

  days:
    needs: scope
    if: needs.scope.outputs.all == 'true' && inputs.part != 'stories'
    runs-on: ubuntu-24.04
    timeout-minutes: 350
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
          package-manager-cache: false
      - run: bash .ci/make-room
      - run: sudo apt-get update && sudo apt-get install -y nftables openssh-server
      - run: npm ci
      # The recommended release, and a new seed each night. Three days fit even if each reaches its limit of 100 minutes.
      - run: sudo env "PATH=$PATH" npm run test:real -- days --runs 3 --one-machine --report report
        timeout-minutes: 335
      - if: always()
        run: sudo chown -R "$USER" report && sed 's/^/    /' report/summary.txt >>"$GITHUB_STEP_SUMMARY"
      - if: always()
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        with:
          name: days
          path: report
          overwrite: true

  vm:
    needs: scope
    if: needs.scope.outputs.all == 'true' && inputs.part != 'stories'
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: '26'
          package-manager-cache: false
      - run: sudo apt-get update && sudo apt-get install -y apt-utils debian-archive-keyring default-mysql-client mmdebstrap qemu-system-x86 qemu-utils
      - run: npm ci
      - run: sudo env "PATH=$PATH" npm run test:vm

  table:
    needs: [scope, starrocks]
    if: always() && needs.scope.outputs.all == 'true' && inputs.part != 'others'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      actions: read
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - run: gh run download "$GITHUB_RUN_ID" --pattern 'stories-*' --dir reports
        env:
          GH_TOKEN: ${{ github.token }}
      - if: always()
        run: node .ci/story-table.mjs reports >>"$GITHUB_STEP_SUMMARY"

  # A release names a part, and so leaves this job out. A minute on these runners costs a private repository more than
  # one on Linux, so the job has a variable of its own there.
  laptops:
    needs: scope
    if: >-
      needs.scope.outputs.all == 'true' && !inputs.part &&
      (github.event.repository.visibility == 'public' || vars.STARROCKS_NIGHTLY_LAPTOPS == 'true')
    runs-on: ${{ matrix.system }}
    timeout-minutes: 10
    permissions:
      contents: read
    strategy:
      fail-fast: false
      matrix:
        system: [macos-15, windows-2025]
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: '26'
          package-manager-cache: false
      - run: npm ci
      - run: npm run test:laptop

  images:
    needs: scope
    if: needs.scope.outputs.all == 'true' && inputs.part != 'stories'
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - name: Pull each default image of monitoring and proxies
        shell: bash
        run: jq -r '.properties.images.properties[].default // empty' compiler/schema/keys.json | xargs -n 1 docker pull

  releases:
    needs: scope
    if: needs.scope.outputs.all == 'true' && inputs.part != 'stories'
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
      - uses: actions/setup-node@8fccf151e3ba8038c300f83b40c8fd1e94f9c5ce # v7.2.0
        with:
          node-version: '26'
          package-manager-cache: false
      - run: npm ci
      - name: Check that the tables have each release of StarRocks
        run: npm run release-tables -- --check https://github.com/StarRocks/starrocks
