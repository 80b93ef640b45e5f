name: Deploy StarRocks
description: Compiles, reviews, deploys, repairs and watches the StarRocks cluster of cluster.yaml
author: starrocks-ha
branding:
  icon: database
  color: blue
inputs:
  mode:
    description: >-
      Without machines: `check` (is generated/ what cluster.yaml compiles to), `review` (what a pull request would do),
      `compile` (commit generated/ to the branch; on main, open a pull request),
      `clusters` (which clusters a deploy has to visit), `update` (keep a pull request with the newest version of this
      program).
      Looking only: `plan`, `verify`, `status`, `drift`, `diagnose`, `logs`.
      Changing: `deploy`, `restart`, `reboot`, `register`, `drop`, `rejoin`, `recover`, `stop`, `start`, `adopt`, `unlock`, `backup`, `restore`, `password`.
      `history` shows who has changed what, and `destroy` prints commands for a person to run.
    required: true
  ssh-key:
    description: Private key for every machine and bastion, in OpenSSH or PEM format; not for `check`, `review`, `compile`, `clusters`, `update` and `destroy`
    required: false
    default: ""
  ssh-passphrase:
    description: Passphrase of the private key, when it has one
    required: false
    default: ""
  starrocks-password:
    description: "StarRocks password, unless cluster.yaml says `password: false`; the first deploy gives it to root"
    required: false
    default: ""
  starrocks-password-new:
    description: "`password`: the new password"
    required: false
    default: ""
  github-token:
    description: For comments, the drift issue and commits, and to read who approved a run; empty to do none of that
    required: false
    default: ${{ github.token }}
  cluster-name:
    description: The cluster in clusters/NAME; empty for the one at the top of the repository, and for all with `check` and `review`
    required: false
    default: ""
  cluster:
    description: The cluster file
    required: false
    default: cluster.yaml
  generated:
    description: The compiled folder
    required: false
    default: generated
  known-hosts:
    description: File with the machines' host keys, for those that cluster.yaml does not pin
    required: false
    default: .github/known_hosts
  base:
    description: "`review` and `check`: the commit whose generated/ the machines are assumed to run; empty for the base of the pull request"
    required: false
    default: ""
  hosts:
    description: "Addresses to change or to look at, separated by commas or spaces; empty for all. `recover`: the machines that are lost"
    required: false
    default: ""
  service:
    description: The one service to change there (`starrocks-fe`, `starrocks-be`, `starrocks-be-1` …); empty for all
    required: false
    default: ""
  before:
    description: "`reboot`: a shell command that runs on each machine before it reboots; if it fails, the run stops there"
    required: false
    default: ""
  what:
    description: "`restore`: what comes back: `all`, a database, or a table as `sales.orders`; a dry run without it lists the backups. `recover`: `accept-loss`, or empty. `deploy`, `restart`, `start`, `backup`: `revert-secrets`, or empty. `deploy` also takes `ignore-window`, and each mode that stops nodes takes `allow-outage` and `interrupt-jobs`. Separate several by commas"
    required: false
    default: ""
  from:
    description: "`restore`: name, day or time of the backup; empty for the newest. For another cluster: `s3://BUCKET/FOLDER/CLUSTER[/NAME]`, with keys in RESTORE_ACCESS_KEY and RESTORE_SECRET_KEY"
    required: false
    default: ""
  databases:
    description: "`backup`, and `restore` of `all`: only these databases, separated by commas or spaces"
    required: false
    default: ""
  reason:
    description: Why, in a few words; kept in the record of a run that changes something
    required: false
    default: ""
  approved:
    description: The output `approval` of the plan or dry run that was approved; empty to do whatever is found necessary
    required: false
    default: ""
  only-waiting:
    description: "`deploy`: take only the approved steps that wait for `restart_window`, and only while it is open"
    required: false
    default: "false"
  dry-run:
    description: Show what would be done and change nothing
    required: false
    default: "false"
  for-approval:
    description: "With `dry-run`: a person is to approve this run, so the summary begins with all that was asked for"
    required: false
    default: "false"
  skip-until-set-up:
    description: "If `ssh-key` is empty and no earlier run had one, list the missing steps and succeed; needs `actions: read`"
    required: false
    default: "false"
  check-writes:
    description: Send an INSERT and a Stream Load a second while nodes restart, report those that fail, and fail if an acknowledged row is lost
    required: false
    default: "false"
  parallelism:
    description: How many machines are connected to and uploaded to at once
    required: false
    default: "32"
  timeouts:
    description: "Limits of this run, in the place of those of cluster.yaml (`timeouts`): `lock=60 fe_ready=15m`"
    required: false
    default: ""
outputs:
  changed:
    description: "`true` when this run changed a machine or the cluster, or when it found something to do"
  changed-hosts:
    description: Addresses of the hosts that were or would be changed, as a JSON array
  plan-digest:
    description: SHA-256 of what is to be done, the same as long as the same would be done
  approval:
    description: "`plan` and `for-approval`: what the run is allowed to do, packed into one word for its input `approved`"
  needs-approval:
    description: "`true` with `for-approval`, unless the mode only looks; otherwise `false`"
  not-set-up:
    description: "`true` if `skip-until-set-up` has skipped the run"
  outcome:
    description: "`converged`, `unchanged`, `changed`, `differs`, `draining`, `superseded`, `locked`, `idle`, `refused` or `failed`"
  host-outcomes:
    description: Outcome of each host, as a JSON object by address
  interruption:
    description: What clients noticed while nodes restarted, as one sentence; empty if this run restarted none
  report:
    description: Path of a folder with the run's report as JSON, its summary, the record and, where asked for, the logs
  patch:
    description: "`check`: path of the patch that makes generated/ fresh; empty when it is"
  clusters:
    description: "`clusters`: names of the folders in clusters/ as a JSON array, where an empty name is the cluster at the top"
  backed-up:
    description: "`clusters`: those of them whose cluster.yaml says where backups go"
  in-window:
    description: "`clusters`: those of them whose `restart_window` is open now"
runs:
  using: node24
  main: dist/index.cjs
