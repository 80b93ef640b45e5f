import { destroyCommands } from '../../features/destroy/destroy-commands.ts';
import { readDesiredState } from '../../remote/repository/desired-state.ts';
import { parseHostsOption } from '../cluster-access.ts';
import type { CommandDefinition } from '../command.ts';
import { SHARED_OPTIONS } from '../options.ts';

export const DESTROY_COMMAND: CommandDefinition = {
  name: 'destroy',
  summary: 'print the commands that delete a cluster, without running them',
  group: 'byHand',
  onlyReads: () => true,
  declareOptions: command =>
    command.option(...SHARED_OPTIONS.generated).option(...SHARED_OPTIONS.hosts),
  run: destroy,
};

async function destroy(options: {
  readonly generated: string;
  readonly hosts?: string;
}): Promise<number> {
  const { cluster } = await readDesiredState(options.generated);
  process.stdout.write(destroyCommands(cluster, parseHostsOption(options)));
  return 0;
}
