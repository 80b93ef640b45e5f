import { PROGRAM } from '../install/program-files.ts';
import { prepareUpdate, reviewWith, type Update } from '../install/repository-update.ts';
import { workflowPatch } from '../install/update-plan.ts';
import { visible } from '../safe-text/visible.ts';
import { mayWrite } from './ask.ts';
import { print } from './say.ts';

export interface UpdateOptions {
  readonly sha256?: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

/** Brings a newer release of this program into the repository, and shows which nodes a deploy of it would restart. */
export async function update(source: string, options: UpdateOptions): Promise<number> {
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
