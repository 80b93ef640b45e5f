import { dirname, join, resolve } from 'node:path';
import { readTextIfExists } from '#compiler/command/compiled-folder.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { readClusterJson } from '#compiler/contract/read-cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import { readSecret } from '../../base/secret-sources.ts';
import type { Verb } from '../../base/verbs.ts';
import type { ProcessEnvironment } from '../../remote/github/client.ts';
import { readProvenance } from '../../remote/repository/provenance.ts';
import { variableInUse } from '../../remote/repository/secrets.ts';
import { postTeamMessage } from '../../remote/webhook/post-message.ts';
import type { RunReport } from '../../report/run-report.ts';
import { newsOfDrift, newsOfRun, type TeamNews } from '../../report/team-news.ts';
import { type DriftScope, findingsToTell } from '../../report/told-findings.ts';
import { withoutChangesOnTime } from '../../report/window-waits.ts';
import { linkOfRun } from './run-link.ts';
import { readToldFile, toldFileOf, writeToldFile } from './told-file.ts';

export interface TeamOptions {
  readonly generatedFolder: string;
  readonly env: ProcessEnvironment;
  /** Gets the sentences that say why a message was not sent. */
  readonly warn: (text: string) => void;
  /** A person is at the terminal, so the command that prints the address may wait for that person. */
  readonly isAttended?: boolean;
}

/** The manual promises five seconds, and the rest is for ending the process that sends. */
const LIMIT_MS = 4500;

/** The people behind `notify`. No method throws, because a message must not change how a run ends. */
export class Team {
  readonly #cluster: ClusterJson;
  readonly #variable: string;
  readonly #options: TeamOptions;

  private constructor(cluster: ClusterJson, variable: string, options: TeamOptions) {
    this.#cluster = cluster;
    this.#variable = variable;
    this.#options = options;
  }

  /** Returns null if the cluster has no `notify`, or generated/ cannot be read. */
  static of(options: TeamOptions): Team | null {
    const cluster = readCompiledCluster(options.generatedFolder);
    if (cluster?.notify_env === undefined) return null;
    return new Team(cluster, variableInUse(cluster.notify_env, cluster, options.env), options);
  }

  /** Sends a message if the run has changed something or has failed. */
  async tellOfRun(report: RunReport): Promise<void> {
    const news = newsOfRun(report);
    if (news !== null) await this.tell(news);
  }

  /** Tells of a run that has ended without a report. The text of a crash stays here, because nothing has masked it. */
  async tellOfError(command: Verb, error: unknown): Promise<void> {
    const reason =
      error instanceof DeployError
        ? `${error.problem.code}: ${error.problem.message}`
        : 'The output of the run says why.';
    const verdict = `${this.#cluster.cluster}: ${command} failed. ${reason}`;
    await this.tell({ command, outcome: 'failed', details: [], verdict });
  }

  /**
   * Sends the findings of a drift check that are not among `told`.
   * @returns `told` for the next check, which repeats the findings of a message that has failed
   */
  async tellOfDrift(
    checked: RunReport,
    told: readonly string[],
    scope: DriftScope,
  ): Promise<readonly string[]> {
    const report = withoutChangesOnTime(checked);
    const { newFindings, idsIfTold, idsIfUntold } = findingsToTell(report, told, scope);
    const isTold = newFindings.length === 0 || (await this.tell(newsOfDrift(report, newFindings)));
    return isTold ? idsIfTold : idsIfUntold;
  }

  /** Does the same where no drift issue remembers what the team knows. */
  async tellOfDriftByFile(report: RunReport, scope: DriftScope): Promise<void> {
    const { env, warn } = this.#options;
    const path = toldFileOf(this.#cluster, env);
    writeToldFile(path, await this.tellOfDrift(report, readToldFile(path), scope), warn);
  }

  /** @returns whether the service has confirmed the message */
  async tell(news: TeamNews): Promise<boolean> {
    const failure = await this.#send(news).catch((error: unknown) =>
      error instanceof DeployError ? error.message : `${(error as Error).name} in this program.`,
    );
    if (failure !== null)
      this.#options.warn(`The message to the webhook in ${this.#variable} failed. ${failure}`);
    return failure === null;
  }

  async #send(news: TeamNews): Promise<string | null> {
    const { generatedFolder, env, isAttended = false } = this.#options;
    const askedAt = performance.now();
    const address = readSecret(this.#variable, env, isAttended ? undefined : LIMIT_MS);
    if (address === '') return 'That variable is not set.';
    const deadline = (isAttended ? performance.now() : askedAt) + LIMIT_MS;

    const folder = dirname(resolve(generatedFolder));
    const { run, actor, commit: head } = await readProvenance(folder, env);
    const commit = news.commit ?? (head || null);
    const message = {
      ...news,
      cluster: this.#cluster.cluster,
      actor: run.startsWith(`${actor}@`) ? run : actor || 'somebody',
      commit,
      link: await linkOfRun({ run, commit, folder }, env),
    };
    return postTeamMessage(address, message, { env, limitMs: deadline - performance.now() });
  }
}

function readCompiledCluster(generatedFolder: string): ClusterJson | null {
  try {
    return readClusterJson(readTextIfExists(join(generatedFolder, 'cluster.json')) ?? '').cluster;
  } catch {
    // The run itself reports a folder that it cannot read.
    return null;
  }
}
