import { readDesiredState } from '../../remote/repository/desired-state.ts';
import { destroyCommands } from '../../run/destroy-commands.ts';
import { hostsInOption } from '../cluster-access.ts';
import type { CommandDefinition } from '../command.ts';
import { OPTION } from '../options.ts';

export const DESTROY_COMMAND: CommandDefinition = {
  name: 'destroy',
  summary: 'print the commands that delete a cluster, without running them',
  group: 'byHand',
  options: command => command.option(...OPTION.generated).option(...OPTION.hosts),
  run: destroy,
};

async function destroy(options: { readonly generated: string; readonly hosts?: string }): Promise<number> {
  const { cluster } = await readDesiredState(options.generated);
  process.stdout.write(destroyCommands(cluster, hostsInOption(options)));
  return 0;
}
