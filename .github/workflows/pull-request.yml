# What a pull request would do to the cluster, and whether generated/ is fresh. No secret, no machine.
# Require the check `gate` on main, and no other: it runs for every pull request.
# What a pull request brings runs here: keep it off the runners that reach the machines.
# Last changed in starrocks-ha 0.13.0
name: pull request
on:
  pull_request:
  merge_group:
    types: [checks_requested]
permissions: {}
jobs:
  check:
    runs-on: ${{ vars.STARROCKS_PULL_REQUEST_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 10
    permissions:
      contents: read
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # The digests of containers must follow from those of the base commit.
          fetch-depth: 0
      - id: check
        uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          mode: check
      - if: failure() && steps.check.outputs.patch != '' && (github.server_url == 'https://github.com' || endsWith(github.server_url, '.ghe.com'))
        uses: actions/upload-artifact@cf430e030ddbb5b0abf93d22962f4752f3646cd9 # v7.0.2
        continue-on-error: true # No job needs the artifact, and the storage may be full.
        with:
          name: generated.patch
          path: ${{ steps.check.outputs.patch }}
  plan:
    runs-on: ${{ vars.STARROCKS_PULL_REQUEST_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 10
    permissions:
      contents: read
      pull-requests: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          persist-credentials: false
          # The base commit must be there to compare with.
          fetch-depth: 0
      # A changed program must not describe itself. Until main has this step, its program is too old for the job.
      - name: Take the program of main
        run: |
          if git grep -q 'Take the program of main' refs/remotes/origin/main -- .github/workflows; then
            git restore --source=refs/remotes/origin/main -- .github/actions/deploy
          fi
      - uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          mode: review
  # After `plan`, which writes no comment once the branch has a newer commit. The checks run again on that commit.
  compile:
    needs: [check, plan]
    if: ${{ !cancelled() && needs.check.result == 'failure' && github.event.pull_request.head.repo.full_name == github.repository }}
    runs-on: ${{ vars.STARROCKS_PULL_REQUEST_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 10
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: ./.github/actions/deploy # zizmor: ignore[self-repository] Enterprise Server and act know no other form
        with:
          mode: compile
  gate:
    if: always()
    needs: [check, plan]
    runs-on: ${{ vars.STARROCKS_PULL_REQUEST_RUNNER || 'ubuntu-24.04' }}
    timeout-minutes: 5
    permissions: {}
    steps:
      - env:
          RESULTS: ${{ join(needs.*.result, ' ') }}
        run: |
          for result in $RESULTS; do
            case $result in
              success | skipped) ;;
              *) echo "::error::a job ended as $result" && exit 1 ;;
            esac
          done
