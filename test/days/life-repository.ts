/** The repository of a life, in which a person commits files and runs one version of the program. */

import { execFileSync } from 'node:child_process';
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { readGeneratedTree } from '#deploy/remote/repository/check-generated.ts';
import {
  clusterJsonFromFiles,
  fileTextsByPath,
} from '#deploy/remote/repository/compare-commits.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { type Clone, outputIn } from '../e2e/command-line.ts';
import type { Project } from '../e2e/project.ts';
import type { ClusterFile } from './cluster-file.ts';
import type { Answer } from './ordinary-judge.ts';
import { LIMIT_SECONDS, ordinaryClusterYaml, type Stage } from './ordinary-yaml.ts';
import type { Printed } from './printed-ways.ts';
import { codesAfterBase, possibleLeadersThatRestart } from './review-screen.ts';

export interface RunAnswer extends Answer {
  readonly objections: readonly Printed[];
  readonly titles: readonly string[];
}

/** Work that is done when a run begins the step with this title. The run is paused meanwhile. */
export interface Interruption {
  readonly title: string;
  work(): Promise<void>;
}

/** A screen has room for so many characters of a headline. */
const HEADLINE_START = 160;

/** Twice the longest wait that cluster.yaml allows. A command that is silent for longer hangs, and is killed. */
const LONGEST_SILENCE_MS = 2 * LIMIT_SECONDS * 1000;

export class LifeRepository {
  readonly stage: Stage;
  /** Gets each change of cluster.yaml, and the output of each command. */
  logFile = '';
  readonly #project: Project;
  readonly #clone: Clone;
  #deployed: { readonly commit: string; readonly texts: ReadonlyMap<string, string> } | undefined;

  /** @param bundle the program of an earlier version */
  constructor(project: Project, stage: Stage, bundle?: string) {
    this.stage = stage;
    this.#project = project;
    this.#clone = {
      folder: project.folder,
      env: project.env,
      ...(bundle !== undefined && { bundle }),
    };
  }

  async commit(file: ClusterFile, message: string): Promise<void> {
    const text = ordinaryClusterYaml(file, this.stage);
    if (this.#clone.bundle === undefined) this.#project.compile(text);
    else {
      writeFileSync(join(this.#project.folder, 'cluster.yaml'), text);
      const { exitCode, stdall } = await outputIn(this.#clone, ['compile']);
      expect(exitCode, stdall).toBe(0);
    }
    this.#project.commit(message);
    this.note(this.#git('show', '--format=# %s', '--', 'cluster.yaml'));
  }

  /** Reverts generated/ too, which remembers ports. */
  revertToDeployed(): void {
    this.#git('restore', `--source=${this.#deployed?.commit}`, '--', 'cluster.yaml', 'generated');
    this.#project.commit('revert');
    this.note('# revert');
  }

  /** Makes the last commit the base of later reviews. */
  async markDeployed(): Promise<void> {
    this.#deployed = {
      commit: this.#git('rev-parse', 'HEAD').trim(),
      texts: await this.#compiledFiles(),
    };
  }

  /**
   * The screen of `review` abbreviates its steps. So the nodes come from the data behind it, which has the same headline.
   * Returns null for an earlier version, whose bundle does not give that data away.
   */
  async review(): Promise<Answer | null> {
    if (this.#clone.bundle !== undefined || this.#deployed === undefined) return null;
    const { exitCode, stdout, stdall } = await outputIn(this.#clone, [
      'review',
      '--base',
      this.#deployed.commit,
    ]);
    this.note(`$ review\n${stdall}\nExit code ${exitCode}`);
    const [baseTextsByPath, headTextsByPath] = [this.#deployed.texts, await this.#compiledFiles()];
    const [base, head] = [
      clusterJsonFromFiles(baseTextsByPath, 'base'),
      clusterJsonFromFiles(headTextsByPath, 'head'),
    ];
    const { headline, waves, problems, postponed } = reviewChange({
      base,
      head,
      baseTextsByPath,
      headTextsByPath,
    });
    // The headline of a refusal may be about an earlier commit instead.
    const shown = problems[0]?.code ?? headline.replace(/\s+/g, '').slice(0, HEADLINE_START);
    expect(stdout.replace(/\s+/g, '')).toContain(shown);
    const objections = codesAfterBase(stdout).flatMap((code): Answer['objections'] => {
      const placed = [...problems, ...postponed].filter(one => one.code === code);
      return placed.length > 0 ? placed : [{ code, host: null }];
    });
    const nodes = [
      ...waves.flatMap(({ steps }) => steps.map(nodeOfStep)),
      ...possibleLeadersThatRestart(stdout),
    ];
    return { exitCode, objections, nodes };
  }

  /** @param words a command with `--json` */
  async run(words: readonly string[], interruption?: Interruption): Promise<RunAnswer> {
    const running = outputIn({ ...this.#clone, keepKey: () => this.#project.keepKey() }, words);
    let said = '';
    let work: Promise<void> | undefined;
    const watchdog = setTimeout(() => running.child?.kill('SIGKILL'), LONGEST_SILENCE_MS);
    running.stderr.on('data', (chunk: Buffer) => {
      watchdog.refresh();
      said += chunk;
      if (
        interruption === undefined ||
        work !== undefined ||
        !said.includes(`${interruption.title}\n`)
      )
        return;
      running.child?.kill('SIGSTOP');
      work = interruption.work().finally(() => running.child?.kill('SIGCONT'));
    });
    const { exitCode, stdout, stderr, duration } = await running;
    clearTimeout(watchdog);
    await work;
    this.note(
      `$ ${words.join(' ')}\n${stderr}\n${stdout}\nExit code ${exitCode} after ${Math.round(duration / 1000)} s`,
    );
    if (!stdout.startsWith('{')) return { exitCode, objections: [], nodes: [], titles: [] };
    const { problems, waiting = [], steps }: RunReport = JSON.parse(stdout);
    const objections = [...problems, ...waiting];
    return {
      exitCode,
      objections,
      nodes: steps.map(nodeOfStep),
      titles: steps.map(({ title }) => title),
    };
  }

  note(text: string): void {
    appendFileSync(this.logFile, `${text}\n\n`);
  }

  async #compiledFiles(): Promise<Map<string, string>> {
    return fileTextsByPath(await readGeneratedTree(this.#project.generated));
  }

  #git(...words: readonly string[]): string {
    return execFileSync('git', words, { cwd: this.#project.folder, encoding: 'utf8' });
  }
}

const nodeOfStep = ({ host, service }: Record<'host' | 'service', string | null>): string =>
  `${host} ${service}`;
