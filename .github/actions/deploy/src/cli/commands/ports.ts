import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { plural } from '#compiler/diagnostics/counted.ts';
import { DeployError } from '../../error.ts';
import { problemText } from '../../report/problem-text.ts';
import { readDesiredState } from '../../repository/desired.ts';
import { assertGeneratedIsFresh } from '../../repository/freshness.ts';
import type { CommandDefinition } from '../command.ts';
import { chooseFreePorts } from '../free-ports.ts';
import { type DeployedMachinePorts, type NewMachinePorts, readTakenPorts } from '../occupied.ts';
import { OPTION } from '../options.ts';
import { openUserPool } from '../site.ts';
import { writePorts } from '../write-ports.ts';

export const PORTS_COMMAND: CommandDefinition = {
  name: 'ports',
  summary: 'find ports that are free on machines not deployed yet, and write them into the cluster file',
  group: 'describe',
  npmScript: [
    {
      does: 'finds [free ports](cluster-yaml.md#ports) on machines that are not deployed yet, and writes them into `cluster.yaml`',
    },
  ],
  options: command =>
    command
      .option(...OPTION.generated)
      .option(...OPTION.cluster)
      .option(...OPTION.knownHosts)
      .option(...OPTION.identity),
  run: ports,
};

interface PortsOptions {
  readonly generated: string;
  readonly cluster: string;
  readonly knownHosts: string;
  readonly identity?: string;
}

/**
 * Asks every machine that is not deployed yet which ports are taken, and writes free ones into the cluster file: BE
 * ports per host, FE ports for all FEs alike.
 */
async function ports(options: PortsOptions): Promise<number> {
  const { cluster } = await readDesiredState(options.generated);
  await assertGeneratedIsFresh(options.cluster, options.generated);
  const reach = await openUserPool(options, cluster.timeouts.ssh);
  const ask = async (host: CompiledHost): Promise<NewMachinePorts | DeployedMachinePorts> => {
    try {
      return await readTakenPorts(host, cluster, await reach.connect({ ...host.ssh, address: host.address }));
    } catch (error) {
      if (error instanceof DeployError) return { problems: [error.problem] };
      throw error;
    }
  };
  const asked = await Promise.all(cluster.hosts.filter(host => !host.maintenance).map(ask)).finally(() =>
    reach.close(),
  );
  const problems = asked.flatMap(one => ('problems' in one ? one.problems : []));
  for (const problem of problems) process.stderr.write(`${problemText(problem)}\n`);
  const code = problems.length > 0 ? 1 : 0;
  const fresh = asked.flatMap(one => ('taken' in one ? [one] : []));
  const wanted = chooseFreePorts(cluster, fresh);
  const found =
    Object.keys(wanted.fe).length + wanted.be.length > 0
      ? await writePorts(options, wanted, cluster)
      : fresh.length > 0
        ? [`Every port is free on the ${plural(fresh.length, 'machine')} not deployed yet.`]
        : ['No machine is new, and deployed nodes keep their ports.'];
  for (const line of found) process.stdout.write(`${line}\n`);
  return code;
}
