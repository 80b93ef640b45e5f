import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { RunReport } from '#deploy/report/run-report.ts';
import { killedAt } from '../e2e/killed-runner.ts';
import { Project } from '../e2e/project.ts';
import { AS_DECLARED } from '../e2e/result-sentences.ts';
import { Sandbox } from '../sandbox/sandbox.ts';

/** Late patches of two neighbouring series, between which a cluster may go both ways. */
export const PAIRS: readonly (readonly [older: string, newer: string])[] = [
  ['3.4.10', '3.5.20'],
  ['3.5.20', '4.0.16'],
  ['4.0.16', '4.1.8'],
  ['4.1.10', '4.2.2'],
];

/** A wave of a change of the release, as `killedAt` finds it in what a run prints. */
export interface Moment {
  readonly title: string;
  /** Which of the waves of this title, from 1. */
  readonly time: number;
}

/** The wave has begun. */
export function during({ title, time }: Moment): RegExp {
  const line = RegExp.escape(title);
  return new RegExp(`(?:${line}[\\s\\S]*){${time}}`);
}

/** Three machines with an FE and a BE each, whose release changes. */
export class ReleaseCluster {
  readonly sandbox: Sandbox;
  readonly project: Project;

  private constructor(sandbox: Sandbox) {
    this.sandbox = sandbox;
    this.project = new Project(sandbox.privateKey);
  }

  /** @param network the first three parts of its loopback addresses */
  static async start(release: string, network: string): Promise<ReleaseCluster> {
    const env = { STANDIN_SPEED: '20', STANDIN_START_MS: '400', STANDIN_TABLETS: '30' };
    const cluster = new ReleaseCluster(
      await Sandbox.start({ hosts: 3, version: release, network, env }),
    );
    await cluster.become(release);
    return cluster;
  }

  async stop(): Promise<void> {
    await this.sandbox.stop();
    this.project.remove();
  }

  /** Declares a release and deploys it. @throws when some node does not come to it, or anything is left behind */
  async become(release: string): Promise<RunReport> {
    this.#declare(release);
    const report = await this.project.run('deploy');
    const wrong = [
      ...report.problems.map(problem => `${problem.code} ${problem.message} ${problem.hint}`),
      ...report.findings.map(finding => `${finding.node}: ${finding.kind}, found ${finding.found}`),
      ...[...report.frontends, ...report.backends]
        .filter(row => row['Version']?.replace(/-.*/, '') !== release || row['Alive'] !== 'true')
        .map(row => `${row['IP']} runs ${row['Version']}, Alive=${row['Alive']}`),
      ...this.sandbox.hosts
        .filter(host => existsSync(join(host.deployDir, 'state/fe/switches')))
        .map(host => `${host.address} still has the switches of the change written down`),
    ];
    if (wrong.length > 0) throw new Error(wrong.join('\n'));
    return report;
  }

  /**
   * Declares a release, and kills the runner as soon as what it has printed passes the test.
   * @returns false when the run came to its end before
   */
  async beginToBecome(release: string, line: Pick<RegExp, 'test'>): Promise<boolean> {
    this.#declare(release);
    return killedAt(this.project, line).then(
      () => true,
      (error: Error) => {
        if (error.message.includes(` ${AS_DECLARED}. `)) return false;
        throw error;
      },
    );
  }

  #declare(release: string): void {
    const limits = 'timeouts: { fe_ready: 120, be_ready: 120, image: 120 }\n';
    this.project.compile(
      this.sandbox.clusterYaml(limits).replace(/version: [\d.]+/, `version: ${release}`),
    );
    this.project.commit(release);
  }
}

/**
 * Every wave that a run has done, found by its first step. Images and files stay on the machines: no later run prepares
 * them again.
 */
export function momentsOf(report: RunReport): Moment[] {
  const times = new Map<string, number>();
  return report.waves.flatMap(wave => {
    const title = wave.steps[0]?.title ?? '';
    if (title.startsWith('prepare ')) return [];
    times.set(title, (times.get(title) ?? 0) + 1);
    return [{ title, time: times.get(title) ?? 1 }];
  });
}
