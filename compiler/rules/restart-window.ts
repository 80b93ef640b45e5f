import { FREEZE, parseWeeklyWindow, WINDOW_EXAMPLE } from '../contract/restart-window.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

export function checkRestartWindow({ restart_window }: UnvalidatedCluster): ClusterYamlFinding[] {
  if (restart_window === undefined || restart_window.value === FREEZE) return [];

  const parsed = parseWeeklyWindow(restart_window.value);
  if ('window' in parsed) return [];

  return [
    {
      code: 'E_FORMAT',
      at: restart_window.at,
      message: `\`restart_window\` cannot be read. ${parsed.mistake}`,
      hint: `Write it like \`${WINDOW_EXAMPLE}\`, or \`${FREEZE}\` for a freeze.`,
    },
  ];
}
