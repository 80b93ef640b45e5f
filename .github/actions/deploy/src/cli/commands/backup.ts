import { Option } from 'commander';
import { renderBackupPrometheusRules } from '../../features/backup/backup-metrics.ts';
import { backupListText, listBackups } from '../../features/backup/list-backups.ts';
import { readDesiredState } from '../../remote/repository/desired-state.ts';
import { SHARED_OPTIONS, timeoutsOption, withClusterOptions } from '../options.ts';
import {
  defineClusterCommand,
  runClusterCommandInTerminal,
  runInputFromCliOptions,
  type TerminalOptions,
} from '../run-in-terminal.ts';

export const BACKUP_COMMAND = defineClusterCommand('backup', {
  group: 'data',
  onlyReads: ({ list }) => list === true,
  npmScriptDocs: [
    {
      description: '[copies all data into a bucket](backup.md), and lists and tests the backups',
    },
  ],
  declareOptions: command =>
    withClusterOptions(command)
      .option('--list', 'show the backups in the bucket, and make none')
      .addOption(
        new Option(
          '--rules',
          'with --list: as backups.yml, which tells your own Prometheus how old they are',
        )
          .conflicts('json')
          .implies({ list: true }),
      )
      .option(
        '--prove',
        'run a test restore: restore a sample of the newest backup, compare it, and drop it',
      )
      .addOption(
        new Option(
          '--databases <databases>',
          'only these, separated by commas; default: as cluster.yaml says',
        ).conflicts(['list', 'prove']),
      )
      .option('--dry-run', 'show what would be copied and change nothing')
      .option(...timeoutsOption('lock=3600'))
      .option(...SHARED_OPTIONS.details)
      .option(...SHARED_OPTIONS.jsonReport),
  run: backup,
});

interface BackupOptions extends TerminalOptions {
  readonly list?: boolean;
  /** Print the list of backups as a Prometheus rules file. */
  readonly rules?: boolean;
}

/** Makes a backup, or shows those that are in the bucket. */
async function backup({ list, rules, ...options }: BackupOptions): Promise<number> {
  if (list !== true) return runClusterCommandInTerminal('backup', options);

  const backups = await listBackups(await runInputFromCliOptions('backup', options), process.env);
  if (rules === true) {
    const { cluster } = await readDesiredState(options.generated);
    process.stdout.write(renderBackupPrometheusRules(cluster, backups));
    return 0;
  }

  process.stdout.write(
    options.json === true
      ? `${JSON.stringify(backups, null, 2)}\n`
      : `${backupListText(backups)}\n`,
  );
  return 0;
}
