import { releaseForUpdate } from '../../install/own-program.ts';
import { PROGRAM } from '../../install/program-files.ts';
import { prepareUpdate, reviewWith, type Update } from '../../install/repository-update.ts';
import { workflowPatch } from '../../install/update-plan.ts';
import { visible } from '../../safe-text/visible.ts';
import { mayWrite } from '../ask.ts';
import type { CommandDefinition } from '../command.ts';
import { print } from '../say.ts';

export const UPDATE_COMMAND: CommandDefinition = {
  name: 'update',
  summary: 'bring a newer release of this program into the repository, and show what it would restart',
  group: 'program',
  npmScript: [{ does: 'brings a [newer release of this program](update.md)' }],
  options: command =>
    command
      .argument(
        '[release]',
        'OWNER/REPOSITORY on GitHub, a tarball, a folder or a git URL; default: as the last time',
        '',
      )
      .option('--sha256 <digest>', 'the digest that the tarball or file must have')
      .option('--dry-run', 'show the update and change nothing')
      .option('--yes', 'do not ask first'),
  run: update,
};

/** The `update` of every other release calls this command, so its name and the form of its output must stay. */
export const RELEASE_FILES_COMMAND: CommandDefinition = {
  name: 'release-files',
  summary: '',
  group: 'hidden',
  run: () => {
    process.stdout.write(JSON.stringify(releaseForUpdate()));
    return 0;
  },
};

interface UpdateOptions {
  readonly sha256?: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

/** Brings a newer release of this program into the repository, and shows which nodes a deploy of it would restart. */
async function update(source: string, options: UpdateOptions): Promise<number> {
  const input = { folder: '.', source, sha256: options.sha256 ?? null, mayWriteWorkflows: true };
  const found = await prepareUpdate(input, process.env);
  if (found === null) {
    print('This repository has the newest release already.');
    return 0;
  }
  try {
    print(overview(found));
    if (options.dryRun === true) return 2;
    if (!(await mayWrite(options, 'Update?'))) return 1;
    print(`\n${(await found.apply()).trimEnd()}\n`);
    const { said, refused } = await reviewWith(PROGRAM);
    print(said);
    print('\nNothing is deployed yet. Look at `git diff`, and commit it.');
    return refused ? 1 : 0;
  } finally {
    found.close();
  }
}

function overview({ from, to, checked, notes, plan }: Update): string {
  const files = [...plan.write.keys(), ...plan.remove.map(path => `${path} (removed)`)];
  return [
    `starrocks-ha ${visible(from)} → ${visible(to)}${checked === '' ? '' : ` (${visible(checked)})`}`,
    ...(notes === '' ? [] : ['', ...notes.split('\n').map(visible)]),
    ...(files.length === 0 ? [] : ['', 'Files besides the program:', ...files.map(path => `  ${visible(path)}`)]),
    ...plan.byHand.flatMap(one => [
      '',
      `warning: ${visible(one.path)} was changed here, so it stays as it is. The release changes these lines:`,
      ...workflowPatch(one).split('\n').map(visible),
    ]),
  ].join('\n');
}
