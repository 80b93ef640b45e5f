import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { evaluateCondition, refusalsOfResults } from '../conditions/condition.ts';
import { isUndeployedMachine, PORTS_ARE_FREE } from '../conditions/ports.ts';
import type { Problem } from '../error.ts';
import { observeCommand, parseObservation } from '../machine/observation.ts';
import { listenerBlocksAddress } from '../machine/processes.ts';
import type { SshConnection } from '../ssh/connect.ts';

/** A machine on which nothing of the cluster was ever started, and its TCP ports on which some program listens. */
export interface NewMachinePorts {
  readonly host: CompiledHost;
  readonly taken: ReadonlySet<number>;
}

/** A machine that has been deployed: its ports stay, so another program has to give way. */
export interface DeployedMachinePorts {
  readonly problems: readonly Problem[];
}

/** Reads the sockets from /proc, so that the machine needs neither `ss` nor `netstat`. */
const LISTENING = 'cat /proc/net/tcp /proc/net/tcp6 2>/dev/null; true';

/** Asks a machine which ports are taken there. */
export async function readTakenPorts(
  host: CompiledHost,
  cluster: ClusterJson,
  connection: SshConnection,
): Promise<NewMachinePorts | DeployedMachinePorts> {
  const limits = { timeoutMs: cluster.timeouts.query * 1000, maxBytes: 64 * 2 ** 20 };
  const asked = Date.now();
  const answer = await connection.exec(observeCommand(host), limits);
  const machine = parseObservation(host, cluster, answer, asked);
  if (!isUndeployedMachine(machine, cluster)) {
    const found = evaluateCondition(PORTS_ARE_FREE, {
      host,
      machine,
      fleet: { desired: cluster, machines: new Map() },
    });
    return { problems: found === null ? [] : refusalsOfResults(host.address, [found]) };
  }
  const { stdout } = await connection.exec(LISTENING, limits);
  const lines = stdout.split('\n');
  const taken = lines.flatMap(line => {
    const [, local, , state] = line.trim().split(/\s+/);
    const [address = '', port = ''] = local?.split(':') ?? [];
    return state === '0A' && listenerBlocksAddress(address, host.address) ? [Number.parseInt(port, 16)] : [];
  });
  return { host, taken: new Set(taken) };
}
