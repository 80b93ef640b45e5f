import { hostPort } from '#compiler/contract/address.ts';
import { DeployError } from '../../base/error.ts';
import { dialTcp } from '../ssh/tcp.ts';
import type { ClusterSurvey, PortState } from './survey-types.ts';

/** A firewall that drops the attempt costs this long, once for all nodes. */
const DIAL_MS = 2000;

async function portState(host: string, port: number): Promise<PortState> {
  try {
    (await dialTcp(host, port, DIAL_MS)).destroy();
    return 'open';
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    return error.problem.code === 'E_PORT_CLOSED' ? 'closed' : 'unreachable';
  }
}

/**
 * The leader's rows are up to 20 s late. So this tries the port of each node whose row is in doubt: of an FE that is
 * alive and has not answered, of a BE on the machine of such an FE, of a BE that is dead, and of every BE if a query that
 * runs on all of them has failed.
 */
export async function tryDoubtfulPorts(
  { frontends, backends, compute_nodes, fe_settings }: ClusterSurvey,
  queryOnBackends: 'answered' | 'failed',
): Promise<Record<string, PortState>> {
  const silentFrontends = frontends.filter(
    ({ host, alive }) => alive && fe_settings[host]?.known === false,
  );

  // Through a tunnel, only the first FE answers, and the silence of the others says nothing about their machines.
  const reachesOtherMachines = Object.values(fe_settings).filter(({ known }) => known).length > 1;
  const silentHosts = new Set(reachesOtherMachines ? silentFrontends.map(({ host }) => host) : []);
  const doubtfulBackends = [...backends, ...compute_nodes].filter(
    ({ host, alive }) => !alive || silentHosts.has(host) || queryOnBackends === 'failed',
  );
  const ports = [
    ...silentFrontends.map(({ host, query_port }) => ({ host, port: query_port })),
    ...doubtfulBackends.map(({ host, http_port }) => ({ host, port: http_port })),
  ].filter(({ port }) => port > 0);

  const states = ports.map(
    async ({ host, port }) => [hostPort(host, port), await portState(host, port)] as const,
  );
  return Object.fromEntries(await Promise.all(states));
}
