import type { Outsider, RecordedEndpoint } from '../../../planner/world/recovery/recovery-types.ts';
import { isForwardingForbidden } from '../../ssh/connection.ts';
import { type MachineRoute, withStreamsToNodePort } from '../cluster-state.ts';
import { httpGet } from './node-http.ts';

const ANSWER_BYTES = 64 * 1024;

interface Question {
  /** The cluster's token. Without it, every FE counts as one of this cluster. */
  readonly token: string | null;
  readonly timeoutMs: number;
}

type Answer = Outsider['state'] | 'other-cluster' | 'none';

/**
 * Asks these endpoints from one machine, and returns those that may be living nodes of this cluster. An FE says whether
 * it has the token. A BE tells nobody its cluster, so it counts unless the FE on its machine has another token.
 */
export async function findOutsiders(
  from: MachineRoute,
  endpoints: readonly RecordedEndpoint[],
  question: Question,
): Promise<Outsider[]> {
  const probes = await Promise.all(
    endpoints.map(async endpoint => ({
      endpoint,
      answer: await probeEndpoint(from, endpoint, question),
    })),
  );
  const foreignHosts = new Set(
    probes.flatMap(({ endpoint, answer }) => (answer === 'other-cluster' ? endpoint.host : [])),
  );

  return probes.flatMap(({ endpoint, answer }) => {
    if (answer === 'none' || answer === 'other-cluster' || foreignHosts.has(endpoint.host))
      return [];
    return { ...endpoint, asked_from: from.address, state: answer };
  });
}

async function probeEndpoint(
  from: MachineRoute,
  { kind, host, port }: RecordedEndpoint,
  question: Question,
): Promise<Answer> {
  // A leader sends the same request to every FE in its metadata, as its heartbeat (BootstrapFinishAction.java).
  const bootstrap = `/api/bootstrap${question.token === null ? '' : `?token=${encodeURIComponent(question.token)}`}`;
  const target = { host, port, path: kind === 'fe' ? bootstrap : '/api/health' };

  let isForbidden = false;
  const forward: MachineRoute['forward'] = (...destination) =>
    from.forward(...destination).catch(error => {
      isForbidden = isForwardingForbidden(error);
      throw error;
    });

  const answer = await withStreamsToNodePort(
    { ...from, address: host, forward },
    port,
    question,
    async connect => httpGet(await connect(), target, ANSWER_BYTES),
  ).catch(() => null);

  if (answer === null) return isForbidden ? 'unasked' : 'none';
  if (answer.body.includes('"msg":"invalid parameter"')) return 'other-cluster';
  // With `enable_http_auth`, a node may ask for a login first.
  return answer.status === 401 || /"status": ?"(OK|FAILED)"/.test(answer.body) ? 'alive' : 'none';
}
