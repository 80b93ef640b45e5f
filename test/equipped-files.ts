/**
 * The unit tests of the project `equipped`, which `npm test` leaves out. Each file needs more than Linux, Node and git, or
 * takes more than about five seconds. `.ci/run` ends with a list of the slowest files.
 */
export const EQUIPPED_FILES: readonly string[] = [
  // They need the commits of earlier releases.
  'compiler/back/since-release',
  'features/install/{migrate,update,update-plan}',
  'report/words-of-0.10.0',
  'run/weeks',
  'run/workloads',
  // They need programs that `.ci/run` installs, such as fish, OpenSSH, Java or Prometheus.
  'base/{pasted-commands,quote}',
  'cli/{completion,github-commands,trust,user-keys}',
  'compiler/back/{backup-rules,compose-config,promtool,proxy,tools}',
  'compiler/front/java-options',
  'remote/ssh/{connection,login-key,pool,routes}',
  'remote/starrocks/object-storage/runner-limits',
  'run/machines/{failed-logins,forwarding}',
  // They start this program, npm or git many times.
  'action/{action,compile-branch,privileged-changes}',
  'cli/{choose-clusters,cli,commands/import-options,laptop,npm-flags}',
  'cli/{commands/init-ignore,tell-team}',
  'features/notify/team',
  'remote/webhook/post-message',
  'compiler/back/{format-command,known-ports,main,merges}',
  'features/install/launcher',
  'remote/repository/{base-digests,deployed-history}',
  'run/{inputs/bad-input,review}',
  // They start many shells.
  'diagnose/probe',
  'planner/conditions/next-boot',
  'remote/machine/{disks/move-data,observation/observe,releases/send-image,scripts,settings/settle}',
  'remote/machine/session/{attached,ending-holder,session}',
  'scripts/*',
  // It plays hundreds of deploys.
  'planner/plan/ways-out',
  // They play whole backups and restores.
  'features/backup/{back-up,backup-status,busy-warehouse,check-backups,delete-left,delete-old,long-backup}',
  'features/backup/{metadata,other-clusters,prove,restore,restore-expiry,swap,version-gaps}',
  // They try thousands of inputs or steps.
  'compiler/back/short-hosts',
  'days/{lives,ordinary-days}',
  'compiler/front/{as-saved,edit-class,forms,grammars,rewrite}',
  'features/backup/random-sequences',
  'planner/plan/rollout',
  'planner/review/changes-nothing',
  'planner/rules/{canary/canary,releases/bad-release}',
  'planner/rules/settings/skipped-entries',
  'planner/prove/refused-stops',
  'run/{clients/client-probes,converge}',
].map(pattern => `test/unit/${pattern}.test.ts`);
