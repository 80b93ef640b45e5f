import { formatClusterFile } from '#compiler/command/format-command.ts';
import type { CommandDefinition } from '../command.ts';
import { SHARED_OPTIONS } from '../options.ts';

export const FORMAT_COMMAND: CommandDefinition = {
  name: 'format',
  summary: 'write values of cluster.yaml in their clean form; comments and layout stay',
  group: 'describe',
  onlyReads: ({ check }) => check === true,
  npmScriptDocs: [
    {
      description:
        'rewrites the values of `cluster.yaml` in their [clean form](cluster-yaml.md#format-the-file), such as `64G` for `64 GiB`',
    },
  ],
  clusterSelection: 'each',
  declareOptions: command =>
    command
      .option(...SHARED_OPTIONS.cluster)
      .option('--check', 'write nothing; show what would change, exit 2 when something would'),
  run: formatClusterFile,
};
