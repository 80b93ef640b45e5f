import { createHash } from 'node:crypto';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { Sandbox, SandboxHost } from '../sandbox/sandbox.ts';
import { ask, type Row } from './ask.ts';

/** Compares a sandbox with what is declared, by its SQL rows, containers and files; [] if nothing differs. */
export async function differences(sandbox: Sandbox, declared: ClusterJson): Promise<string[]> {
  const machines = sandbox.hosts.flatMap(host => onMachine(host, declared));
  const asked = declared.hosts.filter(host => host.fe !== null);
  const told = await Promise.all(asked.map(({ address }) => byTheFe(address, declared)));
  const settings = await Promise.all(sandbox.hosts.map(otherSettings));
  return [...machines, ...told.flat(), ...settings.flat()];
}

function onMachine(host: SandboxHost, declared: ClusterJson): string[] {
  const wanted = declared.hosts.find(one => one.address === host.address);
  const services = [wanted?.fe, ...(wanted?.be ?? [])].flatMap(one => one ?? []);
  const there = host.engine.containers;
  const strange = there.filter(one => !services.some(({ name }) => name === one.service.name));
  const notes = join(host.deployDir, 'state/fe/switches');
  return [
    ...strange.map(one => `${host.address} still has the container ${one.service.name}`),
    ...services.flatMap(({ name, digest, image }) => {
      const container = there.find(one => one.service.name === name);
      if (container === undefined) return [`${host.address} lacks the container ${name}`];
      const label = container.service.labels['starrocks-ha.digest'] ?? '';
      // It has taken over settings since it was made.
      const since = wordsIn(host, 'state/live').find(
        ([service, of]) => service === name && of === label,
      );
      return [
        ...(container.status === 'running'
          ? []
          : [`${name} on ${host.address} is ${container.status}`]),
        ...((since?.[2] ?? label) === digest
          ? []
          : [`${name} on ${host.address} has another digest`]),
        ...(container.service.image === image
          ? []
          : [`${name} on ${host.address} runs ${container.service.image}`]),
      ];
    }),
    ...(wanted === undefined ? [] : wrongFiles(host, wanted)),
    ...(existsSync(notes) ? [`${host.address} still holds the former balance switches`] : []),
  ];
}

/** Returns the words of each line of a file on the machine; [] if there is none. */
function wordsIn(host: SandboxHost, path: string): string[][] {
  const file = join(host.deployDir, path);
  return existsSync(file)
    ? readFileSync(file, 'utf8')
        .split('\n')
        .map(line => line.split(' '))
    : [];
}

function wrongFiles(host: SandboxHost, wanted: CompiledHost): string[] {
  // docker-compose.yml keeps the definition of a container that nobody had to make anew (definitions.sh).
  const [[kept] = [], [compiled] = []] = wordsIn(host, 'state/definitions');
  return wanted.files.flatMap(({ path, sha256 }) => {
    const file = join(host.deployDir, path);
    if (!existsSync(file)) return [`${host.address} lacks ${path}`];
    const sum = createHash('sha256').update(readFileSync(file)).digest('hex');
    const isKept = path === 'docker-compose.yml' && sum === kept && sha256 === compiled;
    return sum === sha256 || isKept ? [] : [`${path} on ${host.address} is another one`];
  });
}

/** Compares what the processes of a machine have with their conf files. */
async function otherSettings(host: SandboxHost): Promise<string[]> {
  const { address } = host;
  const frontend = (await ask(address, 'ADMIN SHOW FRONTEND CONFIG')) ?? [];
  const id = (await ask(address, 'SHOW BACKENDS'))?.find(row => row['IP'] === address)?.[
    'BackendId'
  ];
  const backend =
    (await ask(
      address,
      `SELECT NAME, VALUE FROM information_schema.be_configs WHERE BE_ID = ${id ?? -1}`,
    )) ?? [];
  const has = {
    fe: new Map(frontend.map(row => [row['Key'], row['Value']])),
    be: new Map(backend.map(row => [row['NAME'], row['VALUE']])),
  };
  return (['fe', 'be'] as const).flatMap(node =>
    wordsIn(host, `conf/${node}/${node}.conf`).flatMap(([name = '', sign, ...value]) => {
      const [there, wanted] = [has[node].get(name), value.join(' ')];
      if (sign !== '=' || wanted.includes('$') || there === undefined || there === wanted)
        return [];
      return [`${name} of the ${node} on ${address} is ${there} instead of ${wanted}`];
    }),
  );
}

const SWITCHES: Readonly<Record<string, string>> = {
  tablet_sched_max_scheduling_tablets: '10000',
  tablet_sched_max_balancing_tablets: '500',
  tablet_sched_disable_balance: 'false',
  tablet_sched_disable_colocate_balance: 'false',
  metadata_ignore_unknown_operation_type: 'false',
};

/** Ask every FE, because one that is behind or alone would answer differently. */
async function byTheFe(address: string, declared: ClusterJson): Promise<string[]> {
  const frontends = await ask(address, 'SHOW FRONTENDS');
  const backends = await ask(address, 'SHOW BACKENDS');
  const config = await ask(address, "ADMIN SHOW FRONTEND CONFIG LIKE 'tablet_sched%'");
  const blacklist = await ask(address, 'SHOW BACKEND BLACKLIST');
  if (frontends === null || backends === null || config === null || blacklist === null)
    return [`the FE on ${address} does not answer`];
  const wrong = [
    ...compared(wantedFrontends(declared), frontends.map(frontend)),
    ...compared(wantedBackends(declared), backends.map(backend)),
    ...blacklist.map(row => `the BE ${row['BackendId']} is still on its blacklist`),
    ...config.flatMap(row => {
      const [key = '', value = ''] = [row['Key'], row['Value']];
      const usual = SWITCHES[key];
      return usual === undefined || usual === value
        ? []
        : [`${key} is ${value} instead of ${usual}`];
    }),
  ];
  return wrong.map(what => `by the FE on ${address}: ${what}`);
}

function compared(wanted: readonly string[], told: readonly string[]): string[] {
  return [
    ...wanted.filter(one => !told.includes(one)).map(one => `no ${one}`),
    ...told.filter(one => !wanted.includes(one)).map(one => `a ${one}`),
  ];
}

const wantedFrontends = ({ hosts, version }: ClusterJson): string[] =>
  hosts.flatMap(({ address, fe }) =>
    fe === null ? [] : [`${fe.role} ${address} alive joined ${version}`],
  );

const frontend = (row: Row): string => {
  const role = row['Role'] === 'OBSERVER' ? 'observer' : 'follower';
  const alive = row['Alive'] === 'true' ? 'alive' : 'dead';
  const joined = row['Join'] === 'true' ? 'joined' : 'apart';
  return `${role} ${row['IP']} ${alive} ${joined} ${row['Version']?.split('-')[0]}`;
};

const wantedBackends = ({ hosts, version }: ClusterJson): string[] =>
  hosts.flatMap(({ address, be, location }) =>
    be.map(one =>
      `BE ${address}:${one.ports.heartbeat_service_port} alive ${version} ${location ?? ''}`.trimEnd(),
    ),
  );

const backend = (row: Row): string => {
  const alive = row['Alive'] === 'true' ? 'alive' : 'dead';
  const leaves = row['SystemDecommissioned'] === 'true' ? ' leaving' : '';
  const [version] = (row['Version'] ?? '').split('-');
  return `BE ${row['IP']}:${row['HeartbeatPort']} ${alive}${leaves} ${version} ${row['Location'] ?? ''}`.trimEnd();
};
