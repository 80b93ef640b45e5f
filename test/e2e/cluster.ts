import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, vi } from 'vitest';
import type { RunReport } from '#deploy/report/run-report.ts';
import type { ProgressCallback } from '#deploy/run/converge-types.ts';
import type { RunInput } from '#deploy/run/prepare-run.ts';
import { query, type Row } from '../faults/ask.ts';
import type { CommandResult } from '../lab/lab.ts';
import { isReal, patience } from '../lab/real-images.ts';
import { type ClusterOptions, clusterYaml, type Machines, type Named } from './cluster-yaml.ts';
import { Project } from './project.ts';

export const [EDIT_LOG_PORT, QUERY_PORT, BE_PORT] = [9010, 9030, 8040] as const;

/** Short limits, because the tests spend most of a fault waiting. */
const nodeReady = patience(60_000) / 1000;
const timeouts = {
  ssh: isReal ? 20 : 5,
  query: isReal ? 30 : 10,
  fe_ready: nodeReady,
  be_ready: nodeReady,
  lock: 90,
};

/** A machine of the sandbox or of a lab. */
export interface Machine extends Named {
  /** Its deploy folder, as commands there see it. */
  readonly deployDir: string;
  /** Runs a shell command there without SSH. */
  run(command: string): Promise<CommandResult>;
  /** Plays a power loss: all processes end at once. */
  kill(): Promise<void>;
  boot(): Promise<void>;
}

/** Where a story is told: in the sandbox or in a lab. */
interface Stage<Host extends Machine> extends Machines {
  readonly privateKey: string;
  readonly hosts: readonly Host[];
}

export interface Options<Host> {
  /** The release that it runs unless `declare` names another. */
  readonly version?: string;
  /** All hosts that the cluster may ever have, the founding one first; by default all of the stage. */
  readonly hosts?: readonly Host[];
  /** Seconds in place of the short limits, for a story whose machines load this one heavily. */
  readonly limits?: Partial<typeof timeouts>;
  /** Watches the machines while `work` runs. @returns its result, and the invariants that were broken */
  watch?<T>(
    hosts: readonly Host[],
    touches: (node: string) => boolean,
    work: () => Promise<T>,
  ): Promise<[T, readonly string[]]>;
}

/** A person's clone and the machines of one cluster; a stage may have several clusters. */
export class Cluster<Host extends Machine = Machine> {
  readonly project: Project;
  readonly hosts: readonly Host[];
  readonly #stage: Stage<Host>;
  readonly #options: Options<Host>;

  constructor(stage: Stage<Host>, options: Options<Host> = {}) {
    this.project = new Project(stage.privateKey);
    this.hosts = options.hosts ?? stage.hosts;
    this.#stage = stage;
    this.#options = options;
  }

  /** The host with this index. */
  host(index: number): Host {
    const found = this.hosts[index];
    if (found === undefined) throw new Error(`the cluster has no host ${index}`);
    return found;
  }

  at(address: string | undefined): Host {
    const found = this.hosts.find(host => host.address === address);
    if (found === undefined) throw new Error(`the cluster has no host ${address}`);
    return found;
  }

  /** Writes, compiles and commits cluster.yaml. */
  declare(options: ClusterOptions = {}): void {
    const limits = {
      ...timeouts,
      ...this.#options.limits,
      ...(options.more?.['timeouts'] as object | undefined),
    };
    const more = { ...options.more, timeouts: limits };
    this.project.compile(clusterYaml(this.#stage, { ...this.#options, ...options, more }));
    this.project.commit('another cluster.yaml');
  }

  /** Deploys; the run must succeed. */
  async deploy(): Promise<RunReport> {
    const report = await this.project.run('deploy');
    expect(problemsOf(report)).toEqual([]);
    expect(report.findings.filter(finding => finding.severity === 'error')).toEqual([]);
    return report;
  }

  /** Deploys, and causes `fault` at the moment when a step with that title begins. */
  async deployWith(title: RegExp, fault: (host: Host) => Promise<unknown>): Promise<RunReport> {
    let struck: Promise<unknown> | null = null;
    const doing: ProgressCallback = event => {
      if (struck === null && event.host !== null && title.test(event.activity ?? ''))
        struck = fault(this.at(event.host));
    };
    const report = await this.project.run('deploy', {}, doing);
    if (struck === null)
      throw new Error(`no step ${title} began: ${problemsOf(report).join('; ')}`);
    await struck;
    return report;
  }

  /**
   * Runs `work`; in a lab an observer watches the machines meanwhile, and nothing may happen that must never happen.
   *
   * @param touches nodes (`address service`) that the change is about
   */
  async observed<T>(touches: (node: string) => boolean, work: () => Promise<T>): Promise<T> {
    const { watch } = this.#options;
    if (watch === undefined) return work();
    const [result, broken] = await watch(this.hosts, touches, work);
    expect(broken).toEqual([]);
    return result;
  }

  run(mode: RunInput['mode'], input: Partial<RunInput> = {}): Promise<RunReport> {
    return this.project.run(mode, input);
  }

  /** Waits until all declared nodes are registered and work, because returning nodes take a moment. */
  async settles(): Promise<void> {
    const faults = async () => {
      const { outcome, findings } = await this.run('status');
      const errors = findings.filter(
        ({ kind, severity }) => severity === 'error' || kind === 'missing',
      );
      return { hasFailed: outcome === 'failed', errors: errors.map(({ message }) => message) };
    };
    await becomes(faults, { hasFailed: false, errors: [] });
  }

  /** Waits until a leader answers and all machines and FEs are back. */
  async answers(): Promise<void> {
    const alive = async () => {
      const { hosts, frontends } = await this.run('status');
      return (
        hosts.every(one => one.outcome !== 'failed') &&
        frontends.every(row => row['Alive'] === 'true')
      );
    };
    await becomes(alive, true);
  }

  /** Waits until another FE than that of this host leads, which may still be down. */
  async elects(instead: Host): Promise<void> {
    const leads = async () => {
      const { frontends } = await this.run('status');
      return frontends.some(row => row['Role'] === 'LEADER' && row['IP'] !== instead.address);
    };
    await becomes(leads, true);
  }

  /** Waits until no FE returns the leader's rows any more. */
  async loses(): Promise<void> {
    const rows = async () => (await this.run('status')).frontends.length;
    await becomes(rows, 0);
  }

  async leader(): Promise<Host> {
    const { frontends } = await this.run('status');
    return this.at(frontends.find(row => row['Role'] === 'LEADER')?.['IP']);
  }

  /** Returns `address service id started` for each container; equal lists mean that nobody touched any. */
  async containers(hosts: readonly Machine[] = this.hosts): Promise<string[]> {
    const command =
      "docker ps -aq --no-trunc | xargs -r docker inspect --format '{{.Name}} {{.Id}} {{.State.StartedAt}}'";
    const seen = await Promise.all(
      hosts.map(async host => ({ host, text: (await host.run(command)).stdout })),
    );
    return seen
      .flatMap(({ host, text }) =>
        text
          .split('\n')
          .filter(line => line !== '')
          .map(line => `${host.address} ${line.replace('/', '')}`),
      )
      .sort();
  }

  /** Returns `address service` for each container that has changed. */
  async touchedSince(before: readonly string[]): Promise<string[]> {
    const touched = (await this.containers()).filter(line => !before.includes(line));
    return touched.map(line => line.split(' ').slice(0, 2).join(' '));
  }

  /** Returns every file of the deploys with its mode, time and content; of what StarRocks writes only the folders. */
  async files(): Promise<string[]> {
    await becomes(() => this.#unrecordedMembers(), '');
    const own = "! -path './data/*/*' ! -path './log/*/*' ! -name 'starrocks-ha.stamp*'";
    const command = `find . ${own} \\( -type f -printf '%p %m %T@\\n' -o -print \\); find . -type f ${own} -exec sha256sum {} +`;
    const seen = await Promise.all(
      this.hosts.map(host => host.run(`cd ${host.deployDir} && { ${command}; }`)),
    );
    return seen.map(({ stdout }) => stdout);
  }

  /** A new node's start script records the membership by itself, and may do so after the deploy that added the node. */
  async #unrecordedMembers(): Promise<string> {
    const command =
      'for node in state/fe state/be; do [ ! -d $node ] || [ -e $node/member ] || echo $PWD/$node; done';
    const seen = await Promise.all(
      this.hosts.map(host => host.run(`cd ${host.deployDir} && ${command}`)),
    );
    return seen.map(({ stdout }) => stdout).join('');
  }

  /** Returns the cluster ids in the metadata on the machines; two ids would mean a second cluster. */
  async clusterIds(hosts: readonly Machine[] = this.hosts): Promise<string[]> {
    const file = 'data/fe/meta/image/VERSION';
    const seen = await Promise.all(
      hosts.map(host => host.run(`sed -n 's/^clusterId=//p' ${host.deployDir}/${file}`)),
    );
    return [...new Set(seen.map(({ stdout }) => stdout.trim()).filter(id => id !== ''))];
  }

  /** Runs a statement directly on the FE of that host. */
  sql(host: Machine, statement: string): Promise<Row[]> {
    return query(host.address, statement, { limitMs: patience(30_000) });
  }

  /** Makes the machines new again. */
  async wipe(): Promise<void> {
    const all = 'docker ps -aq --no-trunc | xargs -r docker rm -f';
    await Promise.all(this.hosts.map(host => host.run(`${all}; rm -rf ${host.deployDir}`)));
  }

  remove(): void {
    this.project.remove();
  }
}

export const problemsOf = (report: RunReport): string[] =>
  report.problems.map(one => `${one.code} ${one.message}`);
export const codesOf = (report: RunReport): string[] =>
  report.problems.map(problem => problem.code);
/** Codes and machines of what is left for a later run. */
export const laterOf = ({ waiting = [] }: RunReport): string[] =>
  waiting.map(({ code, host }) => `${code} ${host}`);
export const titlesOf = (report: RunReport): string[] => report.steps.map(step => step.title);
/** Returns the failed probes by FE, and the numbers of gaps for queries and for writes. */
export const noticedBy = ({ interruption }: RunReport): unknown[] => [
  interruption?.failed,
  interruption?.reads.count,
  interruption?.writes.count,
];

export const outcomesOf = (report: RunReport): string[] => report.hosts.map(one => one.outcome);
export const column = (rows: RunReport['frontends'], name: string): string[] =>
  rows.map(row => row[name] ?? '');

/**
 * Polls until this is the answer. `expect.poll` belongs to one test and does not work for tests that run side by side.
 * After a wrong answer it rests as long as the question took: a `status` takes the processors from the nodes it waits for.
 */
export function becomes<T>(ask: () => Promise<T>, wanted: T): Promise<void> {
  let restMs = 0;
  const answersRight = async (): Promise<void> => {
    await sleep(restMs);
    const begun = performance.now();
    const answer = await ask();
    restMs = performance.now() - begun;
    expect(answer).toEqual(wanted);
  };
  return vi.waitFor(answersRight, { timeout: patience(90_000), interval: 500 });
}

/** The smallest number of nodes that answered at the same time. */
export interface Fewest {
  readonly frontends: number;
  readonly backends: number;
}

/** Resolves as soon as the port closes, which means that the step has begun. */
export const closes = (host: Machine, port: number): Promise<void> =>
  portBecomes(host, port, 'closed');

/** Resolves as soon as the port is open. */
export const opens = (host: Machine, port: number): Promise<void> =>
  portBecomes(host, port, 'open');

async function portBecomes(
  { address }: Machine,
  port: number,
  wanted: 'open' | 'closed',
): Promise<void> {
  const limitMs = patience(150_000);
  const late = performance.now() + limitMs;
  while ((await isOpen(address, port)) !== (wanted === 'open')) {
    if (performance.now() > late)
      throw new Error(`${address}:${port} is not ${wanted} after ${limitMs / 1000} s`);
    await sleep(20);
  }
}

const PATIENCE_MS = 400;

/** Counts the FEs and BEs whose ports are open while `work` runs, without the deploy. */
export async function watched<T>(
  hosts: readonly Machine[],
  work: () => Promise<T>,
): Promise<[T, Fewest]> {
  let over = false;
  let fewest: Fewest = { frontends: hosts.length, backends: hosts.length };
  const watch = async () => {
    while (!over) {
      const [frontends, backends] = await Promise.all([
        count(hosts, QUERY_PORT),
        count(hosts, BE_PORT),
      ]);
      fewest = {
        frontends: Math.min(fewest.frontends, frontends),
        backends: Math.min(fewest.backends, backends),
      };
      await sleep(100);
    }
  };
  const watching = watch();
  try {
    return [await work(), fewest];
  } finally {
    over = true;
    await watching;
  }
}

async function count(hosts: readonly Machine[], port: number): Promise<number> {
  const open = await Promise.all(hosts.map(host => isOpen(host.address, port)));
  return open.filter(Boolean).length;
}

function isOpen(host: string, port: number): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect({ host, port });
    const told = (open: boolean) => () => {
      socket.destroy();
      resolve(open);
    };
    // After a busy moment of this process, the timer would come before an answer that has long arrived.
    const silent = () => setImmediate(told(false));
    socket.setTimeout(PATIENCE_MS, silent).once('connect', told(true)).once('error', told(false));
  });
}
