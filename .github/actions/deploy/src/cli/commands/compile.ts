import { compileOrWatch } from '#compiler/command/compile-command.ts';
import type { CommandDefinition } from '../command.ts';
import { SHARED_OPTIONS } from '../options.ts';

export const COMPILE_COMMAND: CommandDefinition = {
  name: 'compile',
  summary: 'cluster.yaml → generated/',
  group: 'describe',
  npmScriptDocs: [{ description: '[compiles](cluster-yaml.md#compile) `cluster.yaml` to `generated/`' }],
  clusterSelection: 'each',
  declareOptions: command =>
    command
      .option(...SHARED_OPTIONS.cluster)
      .option('--out <folder>', 'the compiled folder', 'generated')
      .option('--check', 'write nothing; show what is stale, exit 2 when something is')
      .option('--json', 'diagnostics as JSON')
      .option('--watch', 'compile again whenever the cluster file is saved'),
  run: compileOrWatch,
};
