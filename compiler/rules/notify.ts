import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { childNode } from '../source/node.ts';
import { isEnvVariableName } from './secret-detection.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** A webhook's address is a secret, because anyone can post with it. The schema's message would repeat that address. */
export function checkNotify({ root }: UnvalidatedCluster): ClusterYamlFinding[] {
  const node = childNode(root, 'notify');
  if (node === undefined) return [];
  if (node.kind === 'scalar' && (typeof node.value !== 'string' || isEnvVariableName(node.value)))
    return [];

  return [
    {
      code: 'E_PASSWORD',
      at: node.at,
      message:
        '`notify` must name one environment variable, because the address of a webhook is a secret.',
      hint: 'Write `notify: TEAM_WEBHOOK`, and put the address into that variable. If an address was committed, make a new webhook.',
    },
  ];
}
