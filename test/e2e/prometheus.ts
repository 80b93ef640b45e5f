import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { removeFolder } from '../remove-folder.ts';
import { describeWith } from './with-programs.ts';

const PROGRAM = 'prometheus';

/**
 * A suite that needs Prometheus.
 * @param others programs that it needs too
 */
export const describeWithPrometheus = (
  name: string,
  tests: () => void,
  others: readonly string[] = [],
): void => describeWith([PROGRAM, ...others], name, tests);

export interface Found {
  readonly metric: Readonly<Record<string, string>>;
  /** Seconds since 1970, and the value. */
  readonly value: readonly [number, string];
}

/** A real Prometheus, on one address of this machine. */
export class Prometheus {
  readonly #folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-prometheus-'));
  readonly #address: string;
  readonly #child: ChildProcess;
  #output = '';

  constructor(config: string, address: string) {
    this.#address = `${address}:19090`;
    const args = [
      `--config.file=${config}`,
      `--storage.tsdb.path=${this.#folder}`,
      `--web.listen-address=${this.#address}`,
      // Otherwise it takes new targets only every five seconds.
      '--scrape.discovery-reload-interval=200ms',
    ];
    this.#child = spawn(PROGRAM, args, { stdio: ['ignore', 'ignore', 'pipe'] });
    this.#child.stderr?.on('data', (chunk: Buffer) => {
      this.#output = `${this.#output}${chunk}`.slice(-4000);
    });
  }

  /** Runs an instant query. @throws if Prometheus refuses it or does not answer */
  async query(expr: string): Promise<readonly Found[]> {
    const url = `http://${this.#address}/api/v1/query?query=${encodeURIComponent(expr)}`;
    const answer = (await (await fetch(url)).json().catch(() => ({}))) as {
      readonly error?: string;
      readonly data?: { readonly result: readonly Found[] };
    };
    if (answer.data === undefined) throw new Error(`${expr}: ${answer.error ?? this.#output}`);
    return answer.data.result;
  }

  async stop(): Promise<void> {
    if (this.#child.exitCode === null) {
      this.#child.kill('SIGKILL');
      await once(this.#child, 'exit');
    }
    removeFolder(this.#folder);
  }
}
