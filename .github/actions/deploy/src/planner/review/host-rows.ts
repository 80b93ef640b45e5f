import type { BeService, ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { hasNoNodes, isComputeService, isProxy, openedPorts } from '../world/nodes/placement.ts';
import { type Step, stepTitle } from '../world/step.ts';
import { withoutImpliedFilterSteps } from './packet-filters.ts';

type HostChange = 'new' | 'changed' | 'unchanged' | 'gone' | 'maintenance';

export interface HostTableRow {
  readonly address: string;
  readonly change: HostChange;
  /** The machine's roles as text, such as `FE follower, BE, BE`. */
  readonly rolesText: string;
  /** The machine has no FE and no BE. */
  readonly hasNoNodes: boolean;
  /** The ports of the machine's services as text, such as `FE 8030 9020 9030 9010; BE 9060 8040 9050 8060 9070`. */
  readonly portsText: string;
  /** A clause for each step on this machine. */
  readonly stepClauses: readonly string[];
}

export function hostTableRows(
  base: ClusterJson | null,
  head: ClusterJson,
  allSteps: readonly Step[],
): HostTableRow[] {
  const steps = withoutImpliedFilterSteps(allSteps);
  const addressesBefore = new Set(base?.hosts.map(({ address }) => address));
  const rows = head.hosts.map(host => {
    const clauses = stepClausesOf(steps, host.address);
    if (!addressesBefore.has(host.address)) return rowOf(host, 'new', clauses);
    if (host.maintenance) return rowOf(host, 'maintenance', clauses);
    return rowOf(host, clauses.length > 0 ? 'changed' : 'unchanged', clauses);
  });

  const removed = (base?.hosts ?? []).filter(
    host => !head.hosts.some(({ address }) => address === host.address),
  );
  return [...rows, ...removed.map(host => rowOf(host, 'gone', stepClausesOf(steps, host.address)))];
}

function rowOf(
  host: CompiledHost,
  change: HostChange,
  stepClauses: readonly string[],
): HostTableRow {
  return {
    address: host.address,
    change,
    rolesText: roleText(host),
    hasNoNodes: hasNoNodes(host),
    portsText: portText(host),
    stepClauses,
  };
}

const stepClausesOf = (steps: readonly Step[], address: string): string[] =>
  steps
    .filter(step => step.host === address && !SILENT.has(step.action))
    .map(step => `${stepTitle(step).replace(` on ${address}`, '')}: ${step.reason}`);

/**
 * Steps that the table of hosts leaves out: uploads, and records that machines keep for later runs. They need no
 * approval.
 */
const SILENT = new Set<Step['action']>(['prepare', 'remember', 'note', 'guard', 'memo']);

/** Returns `monitoring` and `proxy for clients`, if the machine runs such services. */
const toolRoles = ({ tools = [] }: CompiledHost): string[] => [
  ...(tools.some(({ name }) => !isProxy(name)) ? ['monitoring'] : []),
  ...(tools.some(({ name }) => isProxy(name)) ? ['proxy for clients'] : []),
];

const roleText = (host: CompiledHost): string =>
  [
    ...(host.fe === null ? [] : [`FE ${host.fe.role}`]),
    ...host.be.map(kindOf),
    ...toolRoles(host),
  ].join(', ');

const kindOf = (be: BeService): string => (isComputeService(be) ? 'CN' : 'BE');

const portText = (host: CompiledHost): string =>
  [
    ...(host.fe === null ? [] : [`FE ${Object.values(host.fe.ports).join(' ')}`]),
    ...host.be.map(be => `${kindOf(be)} ${Object.values(be.ports).join(' ')}`),
    ...(host.tools ?? []).map(
      tool => `${tool.kind} ${tool.moving_address ?? Object.values(openedPorts(tool)).join(' ')}`,
    ),
  ].join('; ');
