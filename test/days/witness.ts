import { setTimeout as sleep } from 'node:timers/promises';
import { failuresIn, type Sql, userTables } from '../e2e/epilogue-tables.ts';
import { CLIENT_DATABASE } from '../e2e/writing-client.ts';
import { query, type Row } from '../faults/ask.ts';
import type { LabHost } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import {
  CHANGE_MARK,
  type Declaration,
  type DeclaredMachine,
  type DeclaredNode,
} from './declaration.ts';

export interface Container {
  readonly host: string;
  /** `starrocks-fe` or `starrocks-be` */
  readonly service: string;
  readonly isRunning: boolean;
  readonly image: string;
  readonly variables: readonly string[];
  /** The folders of the machine that have its metadata or its storage. */
  readonly folders: readonly string[];
}

/** The leader's rows. */
interface Members {
  readonly leader: string;
  readonly frontends: readonly Row[];
  readonly backends: readonly Row[];
}

interface Tablet {
  readonly table: string;
  /** The machines with a replica. */
  readonly hosts: readonly string[];
  readonly isWhole: boolean;
}

export interface Sight {
  readonly containers: readonly Container[];
  /** Null without a leader. */
  readonly members: Members | null;
  /** Of the client's tables; null if no leader lists them. */
  readonly tablets: readonly Tablet[] | null;
  /** Of all FEs that answer. */
  readonly clusterIds: readonly string[];
  /** The first node that does not work, or is not as declared. */
  readonly troubleOfNodes: string | undefined;
  /** That node, or else the first thing that a client would miss. */
  readonly trouble: string | undefined;
  /** Equal in two sights if nothing has happened between them. */
  readonly state: string;
}

const PAUSE_MS = patience(600);
const LONGEST_WAIT_MS = patience(90_000);

/** Looks at a cluster with Docker and SQL, and without the program. */
export class Witness {
  readonly #runningHosts: () => readonly LabHost[];
  readonly #password: string;

  constructor(runningHosts: () => readonly LabHost[], password: string) {
    this.#runningHosts = runningHosts;
    this.#password = password;
  }

  sqlAt(address: string): Sql {
    return statement =>
      query(address, statement, { password: this.#password, limitMs: patience(4000) });
  }

  /** Looks until the cluster has no trouble, or nothing has happened for `quietMs`. */
  async watch(declaration: Declaration, quietMs: number): Promise<Sight> {
    const begun = performance.now();
    let [sight, changed] = [await this.look(declaration), begun];
    const goesOn = (now: number) => now - changed < quietMs && now - begun < LONGEST_WAIT_MS;
    while (sight.trouble !== undefined && goesOn(performance.now())) {
      await sleep(PAUSE_MS);
      const { state } = sight;
      sight = await this.look(declaration);
      if (sight.state !== state) changed = performance.now();
    }
    return sight;
  }

  async look(declaration: Declaration): Promise<Sight> {
    const containers = (await Promise.all(this.#runningHosts().map(containersOn))).flat();
    const frontends = containers.filter(
      ({ service, isRunning }) => service === 'starrocks-fe' && isRunning,
    );
    const views = await Promise.all(frontends.map(({ host }) => this.#membersAt(host)));
    const members = views.find((view, at) => view?.leader === frontends[at]?.host) ?? null;
    const clusterIds = [
      ...new Set(views.flatMap(view => view?.frontends.map(row => row['ClusterId'] ?? '') ?? [])),
    ];
    const [troubleOfNodes] = troublesOfNodes(declaration, containers, members);
    const tablets = members === null ? null : await this.#tablets(members).catch(() => null);
    const rows = [...(members?.frontends ?? []), ...(members?.backends ?? [])];
    const trouble =
      troubleOfNodes ??
      rows.flatMap(row => (row['Alive'] === 'true' ? [] : `a member on ${row['IP']} is dead`))[0] ??
      (tablets?.every(({ isWhole }) => isWhole)
        ? await this.#troubleOfClients(members)
        : 'tablets lack replicas');
    const state = JSON.stringify([
      trouble,
      rows.map(row => [
        row['IP'],
        row['Role'],
        row['Alive'],
        row['SystemDecommissioned'] === 'true' && row['TabletNum'],
      ]),
      tablets?.map(({ hosts }) => hosts),
    ]);
    return { containers, members, tablets, clusterIds, troubleOfNodes, trouble, state };
  }

  /** Returns the tablets of the client's tables. Throws if the leader does not list them. */
  async #tablets({ leader, backends }: Members): Promise<Tablet[]> {
    const sql = this.sqlAt(leader);
    const tablets: Tablet[] = [];
    for (const { name, quoted, takesLoads } of await userTables(sql)) {
      if (!takesLoads || !name.startsWith(`${CLIENT_DATABASE}.`)) continue;
      const replicas = await sql(`ADMIN SHOW REPLICA STATUS FROM ${quoted}`);
      for (const id of new Set(replicas.map(row => row['TabletId']))) {
        const own = replicas.filter(row => row['TabletId'] === id);
        const holders = backends.filter(be =>
          own.some(row => row['BackendId'] === be['BackendId']),
        );
        const isWhole = own.every(row => row['Status'] === 'OK');
        tablets.push({ table: name, hosts: holders.map(be => be['IP'] ?? ''), isWhole });
      }
    }
    return tablets;
  }

  async #troubleOfClients(members: Members | null): Promise<string | undefined> {
    const sql = this.sqlAt(members?.leader ?? '');
    try {
      const { queries, loads } = await failuresIn(await userTables(sql), [sql]);
      return [...queries, ...loads].map(([table, error]) => `${table}: ${error}`)[0];
    } catch (error) {
      return (error as Error).message;
    }
  }

  async #membersAt(address: string): Promise<Members | null> {
    const sql = this.sqlAt(address);
    try {
      const frontends = await sql('SHOW FRONTENDS');
      const leader = frontends.find(row => row['Role'] === 'LEADER')?.['IP'] ?? '';
      return { leader, frontends, backends: leader === address ? await sql('SHOW BACKENDS') : [] };
    } catch {
      return null;
    }
  }
}

interface Inspected {
  readonly Name: string;
  readonly State: { readonly Status: string };
  readonly Config: { readonly Image: string; readonly Env: readonly string[] | null };
  readonly Mounts: readonly { readonly Source: string; readonly Destination: string }[];
}

const DATA_IN_CONTAINER = /^\/opt\/starrocks\/(fe\/meta|be\/storage[^/]*)$/;

export async function containersOn(host: LabHost): Promise<Container[]> {
  // It fails for a container that the machine does not have, and still lists the other.
  const { stdout } = await host.run('docker container inspect starrocks-fe starrocks-be');
  return (JSON.parse(stdout) as Inspected[]).map(({ Name, State, Config, Mounts }) => ({
    host: host.address,
    service: Name.slice(1),
    isRunning: State.Status === 'running',
    image: Config.Image,
    variables: (Config.Env ?? []).map(pair => pair.replace(/=.*/s, '')),
    folders: Mounts.flatMap(({ Source, Destination }) =>
      DATA_IN_CONTAINER.test(Destination) ? Source : [],
    ),
  }));
}

/** Lists the nodes that do not work, or are not as declared. A machine in maintenance is left out. */
export function troublesOfNodes(
  { release, queryPort, machines }: Declaration,
  containers: readonly Container[],
  members: Members | null,
): string[] {
  if (members === null) return ['no FE leads'];
  const differences = (
    kind: 'fe' | 'be',
    machine: DeclaredMachine,
    node: DeclaredNode,
    row?: Row,
  ): string[] => {
    const container = containers.find(
      one => one.host === machine.address && one.service === `starrocks-${kind}`,
    );
    if (!container?.isRunning) return ['does not run'];
    if (row?.['Alive'] !== 'true') return [row === undefined ? 'is no member' : 'is dead'];
    const isObserver = row['Role'] === 'OBSERVER';
    return Object.entries({
      'has another release': !container.image.endsWith(`:${release}`),
      'has other settings': container.variables.includes(CHANGE_MARK) !== node.isChanged,
      'has other folders': container.folders.toSorted().join() !== node.folders.toSorted().join(),
      'has another role': kind === 'fe' && isObserver !== (machine.fe?.role === 'observer'),
      'has another query port': kind === 'fe' && row['QueryPort'] !== `${queryPort}`,
      'is decommissioned': row['SystemDecommissioned'] === 'true',
    }).flatMap(([text, isSo]) => (isSo ? text : []));
  };
  const kinds = [
    ['fe', members.frontends, 'EditLogPort'],
    ['be', members.backends, 'HeartbeatPort'],
  ] as const;
  return kinds.flatMap(([kind, rows, port]) => {
    const isRowOf = (machine: DeclaredMachine, row: Row) =>
      row['IP'] === machine.address &&
      (machine.isInMaintenance || row[port] === `${machine[kind]?.port}`);
    return [
      ...machines.flatMap(machine => {
        const node = machine[kind];
        if (node === null || machine.isInMaintenance) return [];
        const row = rows.find(one => isRowOf(machine, one));
        return differences(kind, machine, node, row).map(
          text => `${machine.address}/starrocks-${kind} ${text}`,
        );
      }),
      ...rows.flatMap(row =>
        machines.some(machine => isRowOf(machine, row))
          ? []
          : `${row['IP']}:${row[port]} is a member too many`,
      ),
    ];
  });
}
