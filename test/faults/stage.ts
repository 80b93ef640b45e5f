import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { readClusterJson } from '#compiler/contract/read-cluster-json.ts';
import { OLDEST_RELEASE } from '../e2e/played-releases.ts';
import { Project } from '../e2e/project.ts';
import { Sandbox } from '../sandbox/sandbox.ts';
import { Cutter } from './cutter.ts';
import type { Change } from './scenarios.ts';

/** The machines of a sandbox with a cutter in front of each, and the clone from which they are deployed. */
export class Stage {
  readonly sandbox: Sandbox;
  readonly project: Project;
  readonly cutter: Cutter;

  private constructor(sandbox: Sandbox, cutter: Cutter) {
    this.sandbox = sandbox;
    this.cutter = cutter;
    this.project = new Project(sandbox.privateKey);
  }

  /** @param network the first three numbers of the machines' addresses; two stages at once need two networks */
  static async open(machines: number, network: string): Promise<Stage> {
    let sandbox: Sandbox | null = null;
    const cutter = new Cutter(() => {
      for (const host of sandbox?.hosts ?? []) host.sever();
    });
    sandbox = await Sandbox.start({
      hosts: machines,
      network,
      first: 11,
      version: OLDEST_RELEASE,
      env: { STANDIN_SPEED: '8', STANDIN_START_MS: '500', STANDIN_TABLETS: '30' },
      tap: address => cutter.tap(address),
    });
    return new Stage(sandbox, cutter);
  }

  /** Writes and compiles cluster.yaml for a change. @returns the compiled cluster */
  declare(change: Change): ClusterJson {
    const text = this.sandbox
      .clusterYaml(
        change.policy,
        host => change.perHost(this.sandbox.hosts.indexOf(host), host),
        this.sandbox.hosts.filter((_host, index) => change.names(index)),
      )
      .replace(`version: ${OLDEST_RELEASE}`, `version: ${change.release}`);
    this.project.compile(text);
    this.project.commit(change.name);
    const { cluster, problems } = readClusterJson(
      readFileSync(join(this.project.generated, 'cluster.json'), 'utf8'),
    );
    if (cluster === null) throw new Error(problems.join('\n'));
    return cluster;
  }

  /** Lets a new runner connect. */
  mend(): void {
    for (const host of this.sandbox.hosts) host.mend();
  }

  async close(): Promise<void> {
    await this.sandbox.stop();
    this.project.remove();
  }
}
