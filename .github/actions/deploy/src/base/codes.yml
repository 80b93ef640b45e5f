# The meaning and the remedy of each code. `npm run docs` writes the pages docs/codes*.md from this file.
# To add a code, write three lines into the group that fits, and run `npm run docs`. Links are relative to docs/.
# `also` lists further codes that the same meaning and remedy cover.
# test/check/codes.test.ts fails for a code without an entry, and for an entry without a code.

plan:
  title: Plan codes
  about: "A command [has refused a change](deploy.md#when-a-deploy-refuses-or-waits) that is unsafe or impossible."
  codes:
    E_ADDRESS_ALIVE:
      means: "A machine has a new address, but its nodes are alive at the old one."
      do: "Put the old address back. If only SSH uses the new one, write it into `ssh.ssh_host`."
    E_ADDRESS_MOVED:
      means: "A machine has a new address, which StarRocks cannot take without losing a BE's tablets."
      do: "Give StarRocks a host name of that machine, or give the machine its old address."
    E_ADOPT:
      means: "A node differs from `cluster.yaml`, has another container name, or does not answer."
      do: "Make `cluster.yaml` match the machine, or rename the container."
    E_CLONE:
      means: "A machine has a copy of another machine's data."
      do: "[Add it as an empty machine](machines.md#add-a-cloned-vm)."
      also: [D_CLONE]
    E_CANARY_HELD:
      means: "The canary is [worse](upgrade.md#the-verdict), or could not be read, so it is not promoted."
      do: "Set `starrocks.version` back, or accept the canary."
    E_CANNOT_LEAD:
      means: "An FE would exit when it is elected, as with a changed [fixed setting](settings.md#fixed-settings)."
      do: "Put the old value back, and deploy."
    E_CANNOT_START:
      means: "A node would fail at its next start, so the run does not start or restart it."
      do: "Fix what the message names."
    E_DECLARED:
      means: "You ran `drop` for a node that is in `cluster.yaml`, runs, or holds tablets."
      do: "[Remove it with a deploy](machines.md#remove-a-machine-scale-in) instead."
      also: [E_STILL_RUNS, E_TABLETS]
    E_FE_PORT_MOVED:
      means: "A node would get another port, and [that port cannot change](keys-hosts.md#ports)."
      do: "Put the old port back."
      also: [E_BE_PORT_MOVED]
    E_FOREIGN_CLUSTER_ID:
      means: "A node has data of a cluster with another id."
      do: "If nobody needs that data, `rejoin` moves it aside. On a new machine, move it by hand."
    E_FOUNDING_REFUSED:
      means: "No leader answers, and bootstrapping a cluster is unsafe: a machine cannot be reached, or has old data."
      do: "Make every machine reachable, mount the disks, and deploy to all hosts."
    E_GATE:
      means: "Stopping the node is unsafe, as when too few followers or BEs would remain."
      do: "Start or fix the other nodes, and deploy again."
      also: [E_QUORUM, E_REPLICAS]
    E_LEADER:
      means: "The leader cannot be dropped, or has not handed its role over."
      do: "Deploy again when both FEs run. For `drop`, follow the hint."
    E_MAINTENANCE:
      means: "`reboot` does not reboot a machine in maintenance, or the machine that it runs on."
      do: "End the maintenance, or run the command elsewhere."
      also: [E_OWN_MACHINE]
    E_MAJORITY_LOST:
      means: "Too few followers are left to elect a leader."
      do: "Start the missing followers. If they are gone for good, [recover the cluster](disaster-recovery.md)."
      also: [D_MAJORITY_LOST]
    E_MISPLACED:
      means: "A node's data is on another disk than expected."
      do: "See [disks that change places](disks.md#disks-that-change-places)."
      also: [D_MISPLACED]
    E_OLDER_COPY:
      means: "A data folder holds an outdated copy of the node's data."
      do: "Mount the disk, or see [older copies](disks.md#older-copies)."
      also: [D_OLDER_COPY]
    E_ONLY_REPLICA:
      means: "`rejoin` would empty a BE that may hold the only replica of some tablets."
      do: "Start the other BEs."
    E_OTHER_STORAGE:
      means: "`cluster.yaml` names another bucket, or changes between a bucket and BEs."
      do: "Put the old `shared_data` back, or bootstrap a new cluster."
    E_FIREWALL_WAITS:
      means: "The first packet filter, or a new machine, waits for a machine that the deploy cannot reach."
      do: "Bring that machine back, or end its maintenance."
    E_OUTAGE:
      means: "A step would make the cluster, or some of its data, unavailable."
      do: "Accept the outage of single tables in `accept_warnings`, or every outage of one run with `--allow-outage`."
    E_PLAN_UNSAFE:
      means: "A single failure during this plan could cause a loss, so nothing was changed."
      do: "Report this bug, with the output."
    E_RECOVER:
      means: "`recover` is unsafe: the cluster has or can elect a leader, or newer data may be out of reach."
      do: "Check [`--lost`](disaster-recovery.md), as the hint says."
    E_OLDER_METADATA:
      means: "The metadata is older than the BEs' data, so they ignore new writes."
      do: "[Recover the cluster](disaster-recovery.md#the-fes-are-back-from-a-snapshot)."
    E_RECOVERING:
      means: "A recovery is unfinished, so the cluster accepts no writes."
      do: "Run `starrocks-ha recover` again."
      also: [D_RECOVERING]
    E_RECOVERY_LOSS:
      means: "`recover` would lose data."
      do: "See [the survivor had lagged](disaster-recovery.md#the-survivor-had-lagged)."
    E_REJOIN:
      means: "The node may still work, could not start afterwards, has no container, or is not registered."
      do: "See [rejoin](repair.md#rejoin-a-broken-node)."
    E_RENAMED:
      means: "A node is registered under another name than its address."
      do: "Run the statement that the hint shows."
      also: [D_RENAMED]
    E_STORAGE_LOST:
      means: "A data folder had data, and is empty now."
      do: "Mount the disk, or see [lost disks](disks.md#lost-disks)."
      also: [E_DATA_MISSING, E_DISK_LOST, D_DATA_LOST]
    E_TABLE_REPLICAS:
      means: "Too few BEs would remain for the replicas of a table."
      do: "Lower the replicas with the printed statements."
    E_UNCOMPARED:
      means: "`recover` could not compare this BE with the metadata."
      do: "See [disaster recovery](disaster-recovery.md#every-be-is-compared)."
    E_UNKNOWN_MEMBER:
      means: "The cluster has a node or container that `cluster.yaml` has never listed."
      do: "Add the node to `cluster.yaml`. Or `drop` it with `--hosts`, and remove its container."
      also: [E_COMPUTE_NODES, E_UNDECLARED]
    E_VERSION_AND_MORE:
      means: "An upgrade or rollback comes with another change, or is limited to some nodes."
      do: "Deploy it alone, without `--hosts` and `--service`."
      also: [E_VERSION_PART]
    E_VERSION_AWAY:
      means: "An upgrade or rollback cannot check every machine."
      do: "Bring that machine back, or replace it."
    E_VERSION_IMAGE:
      means: "An [image](containers.md#your-own-images) has another release than `starrocks.version`, or names none."
      do: "Write the same release in both places."
      also: [W_IMAGE_VERSION]
    E_VERSION_PATH:
      means: "StarRocks cannot go directly from the running releases to this one."
      do: "First deploy the release that the hint names."
      also: [E_VERSION_MIXED]
    E_WINDOW:
      means: "A restart or a removal waits for the [restart window](windows.md), or for the end of a freeze."
      do: "Wait, or deploy with `--ignore-window` and a reason."
    E_WINDOW_MISSED:
      means: "A step's window has closed without it."
      do: "Read the log of the [scheduled run](windows.md#the-scheduled-run)."

machines:
  title: Machine codes
  about: "A machine lacks something, or an operation on it has failed. `starrocks-ha doctor` finds most of these beforehand."
  codes:
    E_ADDRESS_ABSENT:
      means: "No interface of the machine has its `address`, as with a cloud's public address."
      do: "Write the interface's address there, and the public one in `ssh.ssh_host`."
    E_ADDRESS_TAKEN:
      means: "Another machine answers at the new `clients.address`."
      do: "Write an address that no machine has."
    E_BLOCKED:
      means: "A firewall, a missing route or a Docker bridge blocks connections between the nodes."
      do: "Run `starrocks-ha doctor --fix`."
      also: [D_BLOCKED, D_NO_ROUTE]
    E_FIREWALL:
      means: "A machine cannot have a packet filter."
      do: "Install what the hint names, or leave the ports open with `firewall: false`."
    E_CLOCK:
      means: "The clocks of two machines differ. FEs refuse each other beyond 5 s."
      do: "Start an NTP client, and set the clock."
      also: [D_CLOCK]
    E_COMMAND:
      means: "The `--before` command has failed, or a program forbids the reboot."
      do: "Fix the cause, and run `reboot` again."
      also: [E_INHIBITED]
    E_DATA_MOVED:
      means: "Data cannot move to its new folder, or a disk with tablets would be removed."
      do: "[Fix the reason](disks.md#refused-moves), or name the old folder again."
    E_DISK_FULL:
      means: "A disk has no room for Docker, the FE's metadata, or the copy of it that an upgrade makes."
      do: "Free some space, such as old `meta.copy-…` folders."
      also: [E_DISK_SHORT, D_ENGINE_DISK, D_META_DISK]
    E_DOCKER:
      means: "Docker or Compose is missing, too old, or [unsuitable](requirements.md#software)."
      do: "Run `starrocks-ha doctor --fix`."
      also: [E_DOCKER_MISSING, D_DOCKER]
    E_DOCKER_DOWN:
      means: "Docker is not running."
      do: "Run `systemctl start docker` there."
    E_FOREIGN_STARROCKS:
      means: "The machine runs a StarRocks that this program did not start."
      do: "[Adopt it](import.md), or leave that machine out."
    E_IMAGE:
      means: "An image is missing or misnamed, or cannot be pulled."
      do: "Check `starrocks.version`, `images` and the registry login, and deploy."
      also: [D_IMAGE]
    E_IMAGE_SENT:
      means: "An image cannot be sent over SSH."
      do: "Start Docker on your computer, and pull or load the image there."
    E_MEMORY:
      means: "The services need more memory than the machine, its NUMA nodes or `resources.memory` have."
      do: "Lower `fe_heap` and `mem_limit`."
    E_NAMES:
      means: "A machine or container resolves another machine's name wrongly, or not at all."
      do: "Correct `/etc/hosts` or the name server, and run `starrocks-ha doctor --fix`."
    E_NAME_TAKEN:
      means: "Another container has the name that a service needs."
      do: "Remove or rename that container."
    E_NOT_BACK:
      means: "A machine has not come back from its reboot."
      do: "Look at its console. When it is up, run `reboot` again."
    E_FILE_MISSING:
      means: "A machine lacks a file that `fe_files` or `be_files` names."
      do: "[Put the file there](containers.md#drivers-and-files-for-catalogs), or correct its path in `cluster.yaml`."
    E_NOT_MOUNTED:
      means: "No disk is mounted at a new folder."
      do: "Mount the disk, or see [new folders](disks.md#new-folders)."
    E_NOT_ROOT:
      means: "The SSH user is not root, or may not use Docker or reboot."
      do: "Log in as root, or set [`ssh.sudo`](keys-hosts.md#ssh)."
      also: [E_DOCKER_PERMISSION, E_REBOOT_RIGHTS]
    E_NO_AVX2:
      means: "The processor has no AVX2, which a BE needs."
      do: 'Give the virtual machine the processor type "host", or move the BE.'
      also: [D_NO_AVX2]
    E_OBSERVE:
      means: "The machine lacks a program, or prints unexpected output."
      do: "Check [the requirements](requirements.md#software), and what the SSH user's login shell prints."
      also: [E_PROBE, E_SSH_OUTPUT, E_TOOLS]
    E_OPERATION:
      means: "An operation on a machine has failed."
      do: "Fix the error that the message quotes."
    E_OTHER_CLUSTER:
      means: "The machine belongs to another cluster of this program."
      do: "Correct the address, or put the old cluster name back."
      also: [D_OTHER_CLUSTER]
    E_PERMISSION:
      means: "The SSH user or the node may not use a folder."
      do: "Check its owner, mode and SELinux label. Log in as root, or set `ssh.sudo`."
      also: [D_PERMISSION]
    E_PORT_TAKEN:
      means: "Another program holds a port that a service needs."
      do: "Stop that program, or [choose another port](cluster-yaml.md#ports). For an FE's port, write `fe: none` at that host."
      also: [E_FE_PORT_TAKEN, E_NO_FREE_PORT, D_PORT_TAKEN]
    E_PULL_SLOW:
      means: "A pull did not finish in time."
      do: "Deploy again, which keeps the layers so far, or raise `timeouts.pull`."
    E_READ_ONLY:
      means: "A folder for data, metadata or temporary files cannot be written."
      do: "Look at `df -h`, `dmesg` and the folder's permissions."
      also: [E_TMP, D_STORAGE_UNWRITABLE]
    E_REGISTRY:
      means: "The registry is unreachable or untrusted, or limits your pulls."
      do: "Use [a login, a mirror or `over_ssh`](containers.md)."
      also: [E_PULL_LIMIT]
    E_ULIMIT:
      means: "Docker may not raise the limits that a container asks for."
      do: "Lower `ulimits`, or raise those of the Docker service."
      also: [D_ULIMIT]

connections:
  title: SSH and SQL codes
  about: "The program cannot reach a machine or StarRocks, or cannot log in."
  codes:
    E_AUTH:
      means: "The SSH server refuses the key or the account, wants a second factor, or runs no command after the login."
      do: "Put the key into `authorized_keys`, or correct `ssh.user`."
      also: [D_LOGIN]
    E_CONNECTION_LOST:
      means: "An SSH connection broke. The machine finishes the step that it began."
      do: "If all connections broke, check your own network. Deploy again."
    E_CONNECTION_REFUSED_EARLY:
      means: "The SSH server closed the connection before the login was done."
      do: "Read that server's log. It may limit connections, or block this address for a while."
    E_HOST_KEY_CHANGED:
      means: "The host key is not the known one: the machine was reinstalled, or another machine answers."
      do: "If the fingerprint matches the machine's console, delete the old key and run `starrocks-ha trust`."
      also: [D_HOST_KEY]
    E_HOST_KEY_FORMAT:
      means: "`host_key` is neither a whole public key nor a SHA256 fingerprint."
      do: "Copy it from `/etc/ssh/ssh_host_ed25519_key.pub`, or from `ssh-keygen -l`."
    E_HOST_KEY_REVOKED:
      means: "known_hosts revokes the key that a machine shows."
      do: "Give the machine a new host key, and run `starrocks-ha trust`."
    E_HOST_KEY_UNKNOWN:
      means: "A machine's host key is not in known_hosts."
      do: "Run `starrocks-ha trust`, and commit the result."
    E_KEY_FORMAT:
      means: "The private SSH key cannot be read, or its passphrase is missing or wrong."
      do: "Give the whole file, from `-----BEGIN` to `-----END`, and its passphrase."
    E_KNOWN_HOSTS:
      means: "A line of known_hosts is broken."
      do: "Fix or delete that line. `starrocks-ha trust` writes new ones."
    E_LOGIN_SHELL:
      means: "The SSH user has csh or tcsh, which cannot run the commands of a deploy."
      do: "Change the shell with `chsh`, or use another user."
    E_NEW_PASSWORD:
      means: "The new password is empty, has several lines, or begins or ends with a space."
      do: "Enter another one."
    E_NO_KEY:
      means: "No SSH key was found."
      do: "Load a key with `ssh-add FILE`, or pass `--identity FILE`."
    E_NO_LEADER:
      means: "No FE leads, or none can be reached."
      do: "Run `starrocks-ha start`, which starts all FEs together."
      also: [E_NO_FE, D_QUORUM_LOST]
    E_NO_MEMBERS:
      means: "The FE does not list the members of its cluster."
      do: "Log in as root, or as a user with `cluster_admin` and `OPERATE ON SYSTEM`. Check that an FE leads."
    E_PASSWORD_MISSING:
      means: "StarRocks needs a password, and `cluster.yaml` or the environment has none."
      do: "Set `STARROCKS_PASSWORD`, and delete `password: false`."
    E_PASSWORD_WRONG:
      means: "StarRocks refuses the user or the password."
      do: "Check the user. Put the current password into `STARROCKS_PASSWORD`, also on GitHub."
      also: [E_SQL_LOGIN]
    E_PORT_CLOSED:
      means: "Nothing listens on a port that the run connects to."
      do: "Start the server there, or correct the port in `cluster.yaml`."
    E_SQL_BUSY:
      means: "An FE is busy with a metadata lock, or has closed the connection."
      do: "Run the command again. If it repeats, read that FE's log."
      also: [E_SQL_CLOSED]
    E_SQL_COLUMNS:
      means: "A StarRocks answer lacks a column or a setting that this program reads."
      do: "If the release is [supported](upgrade.md), report a bug with its number."
    E_SQL_CONFLICT:
      means: "StarRocks shows other nodes or values than the run expects."
      do: "Check in `SHOW FRONTENDS` and `SHOW BACKENDS` whether two clusters answer, or an FE lags."
      also: [E_SQL_NOT_DONE]
    E_SQL_PRIVILEGE:
      means: "The StarRocks user lacks a privilege."
      do: "Run the hinted statement as root."
    E_SQL_REFUSED:
      means: "StarRocks refused a statement or the connection."
      do: "Fix the error that the message quotes."
    E_SQL_SCRIPT:
      means: "A script for `sql` has an unclosed quote, a look-alike character or an unknown encoding. Nothing was sent."
      do: "Correct the script."
    E_SQL_TIMEOUT:
      means: "A statement got no answer in time. `SHOW` hangs while there is no leader."
      do: "Check that most followers run, or raise `timeouts.query`."
    E_SSH_ALGORITHMS:
      means: "The SSH server and this program have no algorithm in common."
      do: "Allow `curve25519-sha256` and the type of the known host key in `sshd_config`."
    E_SSH_CHANNEL:
      means: "The SSH server accepts the login, but runs no command or forwards no port."
      do: "In `sshd_config`, set `AllowTcpForwarding local` and `DisableForwarding no`, and check `MaxSessions` and `ForceCommand`. Check the key for `restrict`."
      also: [D_NO_FORWARDING]
    E_SSH_TIMEOUT:
      means: "A machine stopped answering."
      do: "Check whether it is overloaded, or its disk or Docker hangs."
    E_SUDO:
      means: "sudo refuses the SSH user, or wants a password or a terminal."
      do: "Set `NOPASSWD` and `!requiretty` in `/etc/sudoers.d`, or log in as root without `sudo: true`."
      also: [D_SUDO]
    E_UNREACHABLE:
      means: "A machine cannot be reached."
      do: "Check its SSH server. If it stays down, set `maintenance: true`, or replace it. Stop an FE that is to leave by hand."
      also: [D_UNREACHABLE]

runs:
  title: Run and backup codes
  about: "A deploy, a repair, a backup or a restore could not begin or finish."
  codes:
    E_APPROVAL:
      means: "The input `approved`, or the file after `--plan`, is not a plan."
      do: "Pass the plan job's output `approval`, or the output of `plan --json`."
    E_BACKUP:
      means: "A backup cannot be made or lacks something, or `backup` in `cluster.yaml` is missing or wrong."
      do: "See [backups](backup.md)."
    E_CANCELLED:
      means: "The run was cancelled or killed."
      do: "Run the command again. It finishes the interrupted step."
      also: [E_CUT_OFF]
    E_JOBS_RUNNING:
      means: "A restart would interrupt jobs that still ran after `timeouts.jobs`."
      do: "Run the command again when they have finished. `--interrupt-jobs` restarts the nodes anyway."
    E_LOADS:
      means: "A routine load, pipe or materialized view has [stopped during the command](restarts.md#kafka), or could not be checked."
      do: "Fix the cause, and run the printed statements."
    E_LOCKED:
      means: "Another run holds the lock, or has taken over a backup."
      do: "Wait for [that run](deploy.md#locks), or cancel it."
    E_LOCK_LOST:
      means: "The run has lost its [locks](deploy.md#locks), and stopped."
      do: "Pull any commits that others have deployed since, and run it again."
    E_METADATA:
      means: "The FE metadata image could not be saved in a backup, or read from one."
      do: "Fix the reason in the message."
    E_NOT_ALLOWED:
      means: "Nobody who [may change the cluster](approvals.md#who-may-start-a-change) has started or approved the run."
      do: "Ask such a person to choose **Re-run all jobs**."
    E_NOT_APPROVED:
      means: "The plan has changed since the approval."
      do: "Run the command again, and approve the new plan."
    E_NOT_A_DESCENDANT:
      means: "The machines run a change that [your git history lacks](pull-requests.md#amend-rebase-and-squash)."
      do: "Pull, or merge the deployed commit."
    E_NOT_READY:
      means: "A node did not come back in time, crashes at each start, or tablets were not repaired in time."
      do: "Run `starrocks-ha status`, or see [lagging replicas](be-restarts.md#unhealthy-tablets-and-lagging-replicas)."
    E_NO_CONSENT:
      means: "The command would stop or replace something, and nobody can [confirm its plan](commands.md#output-and-questions)."
      do: "Add `--yes`."
    E_NO_CONTAINER:
      means: "A stopped node has lost its container, as by `docker system prune`."
      do: "Deploy, which keeps the data. If a [waiting upgrade](windows.md#which-changes-wait) prevents that, revert the version, or override the window."
    E_NO_EFFECT:
      means: "The run repeated a step several times without a lasting effect."
      do: "Read the logs, and check whether somebody else is changing the cluster."
    E_NO_MAJORITY:
      means: "Too few FE machines can be [locked](deploy.md#locks)."
      do: "Start more of them, or find out why they do not answer."
    E_NO_REASON:
      means: "A manual operation needs a reason."
      do: "Add `--reason`, or the input `reason`."
    E_OTHER_REPOSITORY:
      means: "The machine was deployed from another repository, with a commit that your repository lacks."
      do: "Deploy from the other repository. If yours replaces it, delete `state/deployed.json` in `deploy_dir`."
    E_PLAN_CHANGED:
      means: "A container has changed during the run, or the run needs a machine that it has not locked."
      do: "Run the command again."
      also: [E_NOT_LOCKED, E_SWAP]
    E_RESTORE:
      means: "The backup is missing or ambiguous, the target exists, or an object could not be restored."
      do: "See [restore](restore.md)."
    E_ROWS_LOST:
      means: "A backup is damaged, a restore lacks rows, or `--check-writes` misses an acknowledged row."
      do: "Check the bucket's lifecycle rules, and make a new backup or restore an older one. For lost writes, keep the logs, and check your tables."
    E_SECRET_MISSING:
      means: "The run lacks an environment variable with a secret, its [file or command](secrets.md) has failed, or a workflow does not pass it."
      do: "Set the variable. On GitHub, [store the secret and pass it](github.md#secrets)."
    E_SETTING:
      means: "A setting could not be applied to a running node."
      do: "Deploy again, which restarts that node."
    E_SECRET_OUTDATED:
      means: "The run has a secret that an earlier run has replaced."
      do: "Use the current secret, or [revert on purpose](settings.md#change-a-secret)."
    E_SECRET_WAITS:
      means: "A node keeps its old secrets, because it lacks settings that may belong to the new ones."
      do: "Deploy, or in a hurry [override the window](windows.md#override-the-window)."
    E_SETTING_DRIFT:
      means: "A running value differs from `cluster.yaml`, and only a restart sets it back."
      do: "Run `starrocks-ha restart`, or [keep the value](settings.md#files-that-somebody-edited-on-a-machine)."
    E_SETTING_HARMS:
      means: "The [first node](settings.md#one-node-first) with a new value stopped answering, missed heartbeats or restarted."
      do: "Take the change out of `cluster.yaml`. If the node's log shows another cause, deploy again."
    E_STORAGE:
      means: "A bucket cannot be written or read, or lacks an object."
      do: "Fix the endpoint, region, keys or rights. For a lost object, look for lifecycle rules."
    E_ACCOUNT:
      means: "StarRocks refused a change of [`accounts`](accounts.md), or did not show them. The deploy has made the other changes."
      do: "Correct the line as the message says, and deploy again."
    E_GRANT_WAITS:
      means: "A privilege of [`accounts`](accounts.md#privileges) is on a database, table or other object that does not exist."
      do: "Create the object and deploy, or correct its name."
    E_VARIABLE:
      means: "StarRocks rejects or rewrites a [variable](settings.md#global-variables) or a setting's value."
      do: "Correct the line as the message says."
      also: [E_SETTING_VALUE]
    E_VERIFY:
      means: "After the run, the cluster still differs from `cluster.yaml`."
      do: "Run `starrocks-ha status`."

repository:
  title: Command and repository codes
  about: "Something is wrong with the command line, the files in git, GitHub, or an update of this program."
  codes:
    E_BASE:
      means: "The commit to compare with is not in this clone."
      do: "Check out the whole history (`fetch-depth: 0`), and give the full commit id."
    E_CLUSTER_FOLDER:
      means: "A folder in `clusters/` has an invalid name."
      do: "Use at most 40 lower-case letters, digits and hyphens. Begin with a letter, and do not end with `approval`."
    E_CLUSTER_TWICE:
      means: "A cluster has both `cluster.yaml` and `cluster.yml`, or two clusters have one name."
      do: "Delete the wrong file, or rename the cluster that is not deployed yet."
    E_CONFLICT:
      means: "The workflow `compile` found a conflict outside `generated/`, or a person's commit on its branch."
      do: "Resolve it in a clone, or delete that branch."
    E_CRASH:
      means: "The program has crashed."
      do: "Report this bug, with the output."
    E_FILE:
      means: "The command cannot read or change a file on this computer."
      do: "Follow the hint, or check the path and its permissions."
      also: [E_NOT_WRITTEN, E_OUT]
    E_GENERATED_BROKEN:
      means: "`generated/` is missing, damaged or edited."
      do: "Restore it from git, because it holds the deployed ports. Then run `starrocks-ha compile`."
      also: [E_NO_GENERATED, E_PREVIOUS, E_SQL_VALUE]
    E_GIT:
      means: "A git command failed."
      do: "Run `git status`. A workflow needs `fetch-depth: 0`, and `contents: write` to push."
    E_GITHUB:
      means: "GitHub refused a request."
      do: "Read its answer, check the job's permissions, and run the job again."
      also: [E_GITHUB_FORBIDDEN]
    E_IMPORT:
      means: "`import --from` was also given files, or would overwrite `cluster.yaml`."
      do: "Name either files or `--from`. Add `--force` to replace the file."
    E_INPUT:
      means: "An Action input or a command option is missing or invalid."
      do: "See the [inputs](action.md), or `--help`."
    E_INVALID_CLUSTER:
      means: "`cluster.yaml` does not compile."
      do: "Fix the errors that `starrocks-ha compile` shows."
      also: [E_CLUSTER_FILE]
    E_IN_THE_WAY:
      means: "`init` would overwrite files. Nothing was written."
      do: "Choose an empty folder. For a newer version, run `starrocks-ha update`."
    E_NOT_A_TEMPLATE:
      means: "`migrate` finds uncommitted changes, or no copy of this project."
      do: "Commit, and see [how to migrate](update.md#a-copy-of-the-whole-project)."
      also: [E_NOT_COMMITTED]
    E_NOT_BUILT:
      means: "The program runs from its sources, but only the built one can be copied into a repository."
      do: "Run `node .github/actions/deploy/dist/index.cjs`."
    E_NOT_IMPORTED:
      means: "The cluster runs in a way that `cluster.yaml` cannot describe."
      do: "Change the cluster as the hint says, or finish the draft by hand."
    E_NOT_INSTALLED:
      means: "Your computer lacks a program, usually git."
      do: "Install it, and open a new terminal."
    E_NO_CLUSTER_FILE:
      means: "The command cannot read `cluster.yaml`."
      do: "Go to the top of the cluster's repository, or run `init` first."
      also: [E_NO_REPOSITORY]
    E_NO_MACHINE:
      means: "No machine matches the options of `exec`."
      do: "Check `--hosts` and `--service`, and name machines in maintenance."
    E_NO_PROGRAM:
      means: "`update` ran in a repository that `init` did not write."
      do: "[Migrate it](update.md) first."
    E_OLDER_RELEASE:
      means: "`update` was given an older version than the repository has."
      do: "To roll back, revert the commit of the update."
    E_OLD_PLAN:
      means: "The pull request comment could not be updated, and may show an earlier plan."
      do: "Read the plan in the job summary."
    E_OTHER_VERSION:
      means: "The installed command and the repository have [different versions](commands.md#the-installed-command)."
      do: "Run the repository's copy with npm, or update the older of the two."
    E_PROGRAM_DAMAGED:
      means: "The program has crashed, and its file differs from the one that was built."
      do: "[Restore the file](pull-requests.md#commit-hooks), and keep hooks away from it."
    E_RELEASE:
      means: "`update` cannot find, download or verify the new version."
      do: "Name the source: `starrocks-ha update OWNER/REPOSITORY`."
    E_SEVERAL_CLUSTERS:
      means: "The repository has several clusters, and the command needs one."
      do: "Add `--cluster NAME`."
    E_STALE_GENERATED:
      means: "`generated/` differs from what `cluster.yaml` compiles to."
      do: "Compile and commit, or [run the workflow `compile`](pull-requests.md#refresh-main)."
    E_UNKNOWN_HOST:
      means: "An option names a host, cluster or service that does not exist."
      do: "Choose one from `cluster.yaml` or the hint."
      also: [E_UNKNOWN_CLUSTER, E_UNKNOWN_SERVICE]

cluster-yaml:
  title: Errors in cluster.yaml
  about: "The compiler shows the line, and usually the text to write instead. It writes nothing until all errors are fixed."
  codes:
    E_ADDRESS:
      means: "The address is invalid, loopback or reserved."
      do: "Write the address at which the other machines reach this one."
      also: [E_ADDRESS_LOOPBACK, E_ADDRESS_RESERVED]
    E_ADDRESS_DUPLICATE:
      means: "Two hosts or clusters have the same address or SSH address."
      do: "List each machine once. For more BEs on a machine, set `be.count`."
      also: [E_MACHINE_SHARED, E_SSH_DUPLICATE]
    E_ADDRESS_IPV6:
      means: "StarRocks cannot use IPv6 here, such as beside IPv4."
      do: "See [IPv6](cluster-yaml.md#ipv6)."
    E_ADDRESS_NAME:
      means: "Some hosts have names, and others addresses."
      do: "Use one kind for all. For SSH alone, use `ssh.ssh_host`."
    E_BE_INSTANCES:
      means: "`instances` has more entries than `count`."
      do: "Raise `count`, or delete the entry."
    E_CANARY:
      means: "The [canary](upgrade.md#try-a-release-on-a-canary) is unsupported, has no way back, or holds too many replicas."
      do: "Follow the hint."
      also: [W_CANARY]
    E_CHARACTER:
      means: "StarRocks or Compose would read a character as syntax."
      do: "Remove it, or keep the value in a [secret](settings.md#secrets)."
    E_CLIENTS_ADDRESS:
      means: "The virtual IP in `clients.address` cannot move between these hosts."
      do: "Write a free IP address in their network, without a port."
    E_FIREWALL_ALLOW:
      means: "An entry under `firewall` is no address or range, or admits nobody or everybody."
      do: "Write an address such as `10.0.5.7`, or a range such as `10.0.5.0/24`."
      also: [W_FIREWALL_ALLOW]
    E_CONF_KEY:
      means: "You cannot set this conf key or environment variable, usually because the compiler does."
      do: "Use the key that the hint names, or delete the line."
      also: [E_ENVIRONMENT]
    E_CONF_PATH:
      means: "A conf line names a path that the container lacks, or may lack."
      do: "Add the file to the container with `fe_files` or `be_files`."
      also: [W_CONF_PATH]
    E_CONF_SECRET:
      means: "A password or secret seems to be in the file."
      do: "Write the name of a [variable](settings.md#secrets), and change the secret if others could read it."
      also: [E_PASSWORD, W_CONF_SECRET, W_PASSWORD_NAME]
    E_EXTRA_HOSTS:
      means: "`/etc/hosts` cannot hold this entry of `extra_hosts`."
      do: "Write one host name and its IP address."
    E_FILE_CHARACTER:
      means: "The line has an invisible or foreign character."
      do: "Type the line again, in ASCII."
    E_FILE_EMPTY:
      means: "The file is empty."
      do: "Begin with [an example](cluster-yaml.md)."
    E_FILE_ENCODING:
      means: "The file is not UTF-8. UTF-16 compiles, but git cannot show its changes."
      do: "Save it as UTF-8."
      also: [W_FILE_ENCODING]
    E_FILE_PASTED:
      means: "The text comes from another program, such as a prompt or an inventory."
      do: "Delete it, or [import](import.md) that file."
    E_FILE_PLACE:
      means: "A file for a container has an invalid name or value."
      do: "See [`fe_files`](keys-nodes.md#settings-secrets-and-files)."
      also: [E_FILE_CONTENT]
    E_FILE_SIZE:
      means: "The file exceeds [a limit](cluster-yaml.md#limits)."
      do: "Remove stray text, or divide the cluster."
    E_FORMAT:
      means: "The key does not take this value."
      do: "Follow the hint, or see the [accepted forms](cluster-yaml.md#values) and the [key tables](keys.md)."
      also: [E_RANGE, E_TYPE, E_VALUE]
    E_MASTER_HOST:
      means: "The key names no suitable host."
      do: "Write an address from `hosts`. `master_host` must have a follower FE."
      also: [E_CLIENTS_HOST, E_MONITORING_HOST]
    E_NO_BE:
      means: "The cluster has no BE, or a host runs nothing."
      do: "Check each `be: none`, also in `defaults`."
      also: [E_NO_SERVICE]
    E_PRIVILEGE:
      means: "StarRocks' grammar, or this release, has no such [privilege](accounts.md#privileges)."
      do: "Write it as the hint says."
    E_PORT_COLLISION:
      means: "Two services of a machine have the same port."
      do: "Change one of them."
    E_PORT_PLACE:
      means: "An FE port is set for one host, but all FEs share it."
      do: "Write it under `defaults.ports`."
    E_REPLICATION:
      means: "`default_replication_num` exceeds the number of machines with a BE."
      do: "Lower it, or add hosts."
      also: [W_REPLICATION_HOSTS]
    E_SHARED_DATA:
      means: "The setting or release does not fit a cluster on object storage, or its endpoint has no scheme."
      do: "See [object storage](object-storage.md)."
    E_STORAGE_FOLDER:
      means: "The folder cannot hold data, or overlaps another folder."
      do: "Give each use its own absolute path."
      also: [E_STORAGE_SHARED]
    E_TIME_ZONE:
      means: "`TZ` is unknown, misleading like `UTC+8`, or differs from the variable `time_zone`."
      do: "Write the zone that the hint names."
      also: [W_TIME_ZONE]
    E_UNKNOWN_KEY:
      means: "A key is unknown, repeated or missing."
      do: "Check its spelling and indentation."
      also: [E_DUPLICATE_KEY, E_MISSING_KEY]
    E_VERSION:
      means: "The release is not exact, does not exist, or was withdrawn."
      do: "Write three numbers, such as `4.1.10`, or the release in the hint."
      also: [E_VERSION_WITHDRAWN]
    E_YAML_ALIAS:
      means: "An alias has no complete anchor before it, or the aliases expand beyond [the limit](cluster-yaml.md#limits)."
      do: "Write the value itself, or use `defaults`."
    E_YAML_DOCUMENTS:
      means: "The file has a second YAML document."
      do: "Delete the `---`, or see [several clusters](several-clusters.md)."
    E_YAML_SYNTAX:
      means: "The text is not plain YAML 1.2."
      do: "Correct the marked line. Indent with spaces, and use no tags or directives."
      also: [E_YAML_DEPTH, E_YAML_DIRECTIVE, E_YAML_KEY, E_YAML_TAB, E_YAML_TAG]

warnings:
  title: Warnings about cluster.yaml
  about: "The file compiles, but may not do what you mean. Some warnings share a row with [an error](codes.md)."
  codes:
    N_CANARY_PROMOTED:
      means: "`starrocks.version` has the canary's release."
      do: "Delete `starrocks.canary`."
    N_PORT_MOVED:
      means: "A service got another port, because the default is taken on its machine."
      do: "Nothing. To choose the port yourself, write it under `ports`."
    W_ARROW_FLIGHT:
      means: "An FE with `arrow_flight_port` lacks a JVM option."
      do: "Add it to `fe_java_options`."
    W_CONF_EMERGENCY:
      means: "A conf line switches authentication off, or recovery mode on."
      do: "Delete it, and see [disaster recovery](disaster-recovery.md)."
    W_CONF_KEY:
      means: "This release may not know the conf key, JVM option or variable."
      do: "Correct, move or delete it, as the hint says."
      also: [W_JAVA_OPTION, W_VARIABLE]
    W_FILE_UNUSED:
      means: "A jar with a relative name lands where StarRocks loads none."
      do: "Put it [on the class path](containers.md#a-jar-on-the-class-path), or at the path of a `driver_url`."
    W_FOLLOWERS_EVEN:
      means: "An even number of followers adds no safety, and more than seven slow each metadata change."
      do: "Use three or five, and make the others observers."
      also: [W_FOLLOWERS_MANY]
    W_FOLLOWERS_LOCATION:
      means: "Half of the followers or more share a `location`, so the cluster stops if that location fails."
      do: "Spread the followers over three locations."
    W_IMAGE_SERVICE:
      means: "The image looks like that of another service."
      do: "Correct its name, unless it contains both."
    W_MAX_UNAVAILABLE:
      means: "`max_unavailable` needs several locations, and several BEs in one of them."
      do: "[Label the racks](be-restarts.md#restart-a-rack-at-a-time), or delete the key."
    W_MEMORY_SHARED:
      means: "The BEs leave too little memory for the FE on the same machine."
      do: "Leave `mem_limit` out, or set `resources.memory`."
    W_PORTS:
      means: "The key has no effect here."
      do: "Delete it, or see [the node keys](keys-nodes.md)."
      also: [W_STORAGE_CAPACITY]
    W_PORT_OF_CLIENTS:
      means: "Linux may give this port to an outgoing connection before the node starts."
      do: "Choose one below 32768, or reserve it as `starrocks-ha doctor` says."
    W_SHARED_DATA:
      means: "A host gets a compute node despite `be: none`, the location has an odd folder, or an endpoint without a scheme uses plain HTTP."
      do: "Write `cn: none`, or `https://`. Change the location only before the first deploy."
    W_USER_NAME:
      means: "The user differs from `root` only in case, so it is another user."
      do: "Write `root`."
    W_VERSION_UNKNOWN:
      means: "The release belongs to [a series that this program does not know](upgrade.md#a-series-that-this-program-does-not-know)."
      do: "Update this program."

    W_VERSION_UNTRIED:
      means: "The release is older than the oldest tested one."
      do: "Use a newer one for a new cluster."

diagnoses:
  title: Causes that diagnose finds
  about: "`starrocks-ha status` reports a cause for each unhealthy node. Some causes share a row with [an error](codes.md)."
  codes:
    D_ADDRESS:
      means: "The node uses another address than the registered one."
      do: "Compare `ip address` there with `cluster.yaml`."
    D_BASTION:
      means: "The bastion or proxy cannot be used."
      do: "Fix the route to it, or correct `ssh.bastion` or `~/.ssh/config`."
    D_CLUSTER_ID:
      means: "The node's data has the id or the token of another cluster."
      do: "If nobody needs that data, move aside what `status` names."
      also: [D_TOKEN]
    D_CONF:
      means: "The node does not understand a line of its conf."
      do: "Correct `fe_conf` or `be_conf`, and deploy."
    D_CRASHES:
      means: "The node keeps exiting, answers with an error, or fails for an unknown reason."
      do: "Read `starrocks-ha logs` from the end."
      also: [D_ERROR_ANSWER, D_UNKNOWN]
    D_DROPPED:
      means: "The FE was dropped, or its metadata is incomplete."
      do: "Deploy, and the FE rejoins."
      also: [D_META_PARTIAL]
    D_FE_NOT_READY:
      means: "The node waits for an FE that is down or not ready."
      do: "Start the FEs first."
      also: [D_LEADER_NOT_UP, D_LEADER_UNREACHABLE]
    D_FE_PORTS_DIFFER:
      means: "The FEs have different ports."
      do: "If the majority can spare the FE with the other port, stop it, `drop` it, and deploy."
    D_HEALTH:
      means: "A health check has failed."
      do: "See [its entry](health-checks.md)."
    D_JOURNAL_DAMAGED:
      means: "The FE's journal or role, or the BE's tablet headers, are damaged."
      do: "Run [`starrocks-ha rejoin`](repair.md#rejoin-a-broken-node)."
      also: [D_ROLE_CONFLICT, D_TABLETS_DAMAGED]
    D_JVM:
      means: "The JVM refuses its options, or its heap is too small."
      do: "Correct `fe_java_options`, or raise `fe_heap`."
    D_LOST_LEADERSHIP:
      means: "The FE lost the leadership, so it exits and restarts."
      do: "Wait a minute. If it repeats, look for a slow metadata disk, JVM pauses or a bad network."
    D_META_UNREADABLE:
      means: "The metadata is damaged, another release wrote it, or the release has a bug."
      do: "Roll back to the release that ran last. For one FE, run `rejoin`. For all FEs, [deploy a newer patch](upgrade.md#if-a-release-is-bad)."
    D_NEWER_META:
      means: "A newer release wrote metadata that this one cannot read."
      do: "Return to the newer release, or skip a journal entry with `metadata_ignore_unknown_operation_type`."
    D_NODE_TYPE:
      means: "A compute node is registered as a BE, or the reverse."
      do: "Drop the wrongly registered node, and deploy."
    D_NOT_DEPLOYED:
      means: "The node has no container."
      do: "Deploy with the `--hosts` that `diagnose` names."
    D_NOT_MOUNTED:
      means: "A disk or file that the container mounts is missing."
      do: "Put it back, and run `starrocks-ha start`."
    D_NOT_STARTED:
      means: "Docker could not start the container."
      do: "Fix the error that Docker reports, and deploy."
    D_OLD_ADDRESS:
      means: "The metadata belongs to an FE with another address."
      do: "If the machine has a new address, deploy."
    D_OLD_EPOCH:
      means: "A BE has heard from a newer leader than the current one."
      do: "See [two leaders](disaster-recovery.md#two-leaders)."
    D_OOM:
      means: "The kernel killed the process for lack of memory."
      do: "Lower `fe_heap` and `mem_limit`, or set `resources.memory`."
    D_OPEN_FILES:
      means: "The node may not open enough files or threads."
      do: "Raise `ulimits.nofile` to 60000 or more, or raise `ulimits.nproc` and the machine's thread limit."
      also: [D_THREADS]
    D_OTHER_PROCESSOR:
      means: "The image is for another processor."
      do: "Delete the container and the image there, and deploy."
    D_REVERSE_LOOKUP:
      means: "The FE waits for a reverse DNS lookup of its own address."
      do: "Add the machine's address and name to its `/etc/hosts`."
    D_SECOND_CLUSTER:
      means: "An FE started empty, and bootstrapped a second cluster."
      do: "Stop that FE, move aside what `status` names, and deploy."
    D_SSH_REFUSED:
      means: "Nothing listens on the SSH port, or a firewall such as fail2ban rejects you."
      do: "Try from another address, start the SSH server, or correct `ssh.port`."
    D_STARTING:
      means: "The node is starting or stopping, or does not answer yet."
      do: "Look again in a minute. If it stays so, read `starrocks-ha logs`."
      also: [D_NOT_LISTENING, D_SLOW, D_STOPPING]
    D_STOPPED:
      means: "A person or an unfinished run has stopped the node."
      do: "Run `starrocks-ha start` for that host, or finish the run."
    D_STORAGE_DISK:
      means: "A BE's data disk or a compute node's cache disk is full."
      do: "Free some space. [Add a disk](disks.md) to a BE, or [shrink the cache](health-checks.md#cache-full)."
    D_WAITS_TO_BE_ADDED:
      means: "The node runs, but is not registered."
      do: "Deploy, or run `starrocks-ha register`."
    D_WRONG_FE_HOST:
      means: "The node tries to join through an address without a working FE of this cluster."
      do: "Stop the node, and deploy."
      also: [D_WRONG_HELPER]
    D_WRONG_MODE:
      means: "The FE started by IP address while its metadata has a name, or the reverse."
      do: "Write the hosts as `SHOW FRONTENDS` shows them."
