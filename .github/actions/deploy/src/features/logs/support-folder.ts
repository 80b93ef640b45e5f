import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { DeployError } from '../../base/error.ts';
import { createLogMasker } from '../../base/safe-text/mask-logs.ts';
import { renderRunAsPlainText } from '../../report/run-log.ts';
import type { RunOptions } from '../../run/run-state.ts';
import { type ClusterCommandInput, dispatchClusterCommand } from '../dispatch.ts';
import { readClusterHistory } from '../history/cluster-history.ts';
import { historySince, renderHistory } from '../history/history-screen.ts';
import {
  type CollectedFile,
  renderSupportIndex,
  renderVersions,
  SUPPORT_INDEX_HEADING,
} from './support-index.ts';

const FILES = {
  index: 'index.txt',
  status: 'status.txt',
  versions: 'versions.txt',
  history: 'history.txt',
} as const;

/** The folder of `logs --out`. Only its owner can read the files. Each method throws E_OUT if it cannot write. */
export class SupportFolder {
  readonly #path: string;

  constructor(path: string) {
    this.#path = path;
  }

  get indexPath(): string {
    return join(this.#path, FILES.index);
  }

  /** Marks the folder as incomplete. It replaces the files of an earlier collection, but nobody else's. */
  async begin(): Promise<void> {
    const index = await readFile(this.indexPath, 'utf8').catch(() => '');
    const isOurs = index.startsWith(SUPPORT_INDEX_HEADING);
    const takenName = Object.values(FILES).find(name => existsSync(join(this.#path, name)));
    if (takenName !== undefined && !isOurs)
      throw outError(`${join(this.#path, takenName)} exists, and is not from this command.`);

    // In a folder with other people's files, such as the repository itself, `*` would hide those from git too.
    const isEmpty = (await readdir(this.#path).catch(() => [])).length === 0;
    if (isEmpty) await this.write('.gitignore', '*\n');

    await this.write(
      FILES.index,
      `${SUPPORT_INDEX_HEADING}\n\nThe collection has not finished, so files are missing or incomplete.\n`,
    );
  }

  async write(name: string, text: string | AsyncIterable<string>): Promise<void> {
    const file = join(this.#path, name);
    try {
      if (!existsSync(dirname(file))) await mkdir(dirname(file), { recursive: true });
      await writeFile(file, text, { mode: 0o600 });
    } catch (error) {
      const { code, syscall } = error as NodeJS.ErrnoException;
      throw syscall === undefined ? error : outError(`${file} cannot be written: ${code}.`);
    }
  }

  /** Adds `status` with the tables of the nodes, the versions and `history`. A cluster that is down leaves gaps in them. */
  async addClusterState(
    input: ClusterCommandInput,
    run: RunOptions,
    sinceMs: number,
  ): Promise<CollectedFile[]> {
    const mask = createLogMasker(run.secrets);
    const addFile = async (
      name: string,
      text: string,
      gaps: readonly string[],
    ): Promise<CollectedFile> => {
      await this.write(name, mask(text));
      return { name, kind: 'other', bytes: Buffer.byteLength(text), gaps };
    };

    const context = { env: process.env, onProgress: run.onProgress, signal: run.signal };
    let failure = 'no leader has answered';
    const status = await dispatchClusterCommand(
      { ...input, mode: 'status', service: '' },
      context,
    ).catch(error => {
      if (!(error instanceof DeployError)) throw error;
      failure = error.problem.message;
      return null;
    });

    const history = historySince(await readClusterHistory(run), sinceMs);
    const list = renderHistory(history, 'list', Date.now());
    const details = renderHistory(history, 'details', Date.now());

    const layout = { terminalWidth: Number.POSITIVE_INFINITY, showsAllColumns: true };
    const statusText =
      status === null ? `${failure}\n` : renderRunAsPlainText(status, 'never', layout);
    const hasNodeTables = status !== null && status.frontends.length > 0;
    const statusGaps = hasNodeTables
      ? []
      : [`lacks the tables of FEs and BEs: ${status?.problems[0]?.message ?? failure}`];

    return [
      await addFile(FILES.status, statusText, statusGaps),
      await addFile(FILES.versions, renderVersions(run.desired.cluster.version, status), []),
      await addFile(FILES.history, `${list}\nWith details:\n\n${details}`, history.gaps),
    ];
  }

  finish(scope: string, files: readonly CollectedFile[]): Promise<void> {
    return this.write(FILES.index, renderSupportIndex(scope, files));
  }
}

const outError = (message: string): DeployError =>
  new DeployError({ code: 'E_OUT', message, hint: 'Give another folder with --out.' });
