import {
  type Advice,
  command,
  type RemedyPhrase,
  type RemedyPlace,
} from '#compiler/base/way-out.ts';
import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../../base/error.ts';
import type { ClusterNode } from './cluster-view.ts';

/** A problem that keeps the planner from going on, with what it blocks and how a person ends it. */
export interface Refusal extends Problem, Advice {
  /** The `start` or the `stop` of the node `service` on `host`, all changes of that `machine`, or the whole `run`. */
  readonly blocks: 'start' | 'stop' | 'machine' | 'run';
  readonly service?: ServiceName;
}

/** Builds a refusal of the whole run. `host` is the machine with the cause, or null for the cluster. */
export const planProblem = (
  code: Problem['code'],
  host: string | null,
  message: string,
  advice: Advice,
): Refusal => ({
  code,
  host,
  step: 'plan',
  message,
  hint: advice.hint,
  ways_out: advice.ways_out,
  blocks: 'run',
});

export const machineProblem = (
  code: Problem['code'],
  host: string,
  message: string,
  advice: Advice,
): Refusal => ({
  ...planProblem(code, host, message, advice),
  blocks: 'machine',
});

type NodeOnHost = Pick<ClusterNode, 'host' | 'service'>;

export const placeOfNode = ({ host, service }: NodeOnHost): Required<RemedyPlace> => ({
  host: host.address,
  service: service.name,
});

const refusalOfNode =
  (blocks: 'start' | 'stop') =>
  (node: NodeOnHost, code: Problem['code'], message: string, advice: Advice): Refusal => ({
    ...planProblem(code, node.host.address, message, advice),
    blocks,
    service: node.service.name,
  });

export const startProblem = refusalOfNode('start');

/** Also for a restart and a removal, which begin with a stop. */
export const stopProblem = refusalOfNode('stop');

/** Whether `rejoin` has what it needs: the node keeps its row and its container. */
export const canRejoin = ({ row, container }: ClusterNode): boolean =>
  row !== null && container !== null;

export const rejoinCommand = (node: ClusterNode, reason: string): RemedyPhrase =>
  command('rejoin', placeOfNode(node), { reason });
