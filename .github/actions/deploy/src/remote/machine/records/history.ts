import { PassThrough } from 'node:stream';
import { shellQuote } from '#compiler/base/shell-words.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { withDeadline } from '../../../base/async-limits.ts';
import { DeployError } from '../../../base/error.ts';
import type { StreamingConnection } from '../../ssh/connection.ts';
import type { MachineConnections } from '../session/connections.ts';
import historyScript from './history.sh';
import taskRecordScript from './task-record.sh';

export const readAuditRecordsCommand = (host: CompiledHost): string =>
  ['sh', '-c', shellQuote(historyScript), 'sh', shellQuote(host.deploy_dir)].join(' ');

/** Returns the text of each run record. Skips any output of the login shell. */
export function splitAuditRecords(stdout: string): string[] {
  const output = stdout.split('\nstarrocks-ha history\n')[1]?.split('\nend\n')[0] ?? '';
  const encodedRecords = output
    .split('\n')
    .filter(line => /^[A-Za-z0-9+/=]+$/.test(line) && line !== 'end');

  return encodedRecords.map(line => Buffer.from(line, 'base64').toString('utf8'));
}

export interface TaskRecordFile {
  /** The folder below state/history. */
  readonly kind: string;
  /** Begins with the time. */
  readonly name: string;
  readonly text: string;
  /** Whether to create deploy_dir for the record, on a machine that no deploy has touched. */
  readonly onNewMachine: 'skip' | 'create';
}

/** A disk that hangs must not hold up the `exec` with which somebody examines it. */
const WRITE_LIMIT_MS = 10_000;

/**
 * Writes the record of a task on a machine. It needs no lock.
 * @returns false if the machine cannot write the file
 * @throws DeployError if the machine does not answer
 */
export async function writeTaskRecord(
  connection: Pick<StreamingConnection, 'attach'>,
  { address, ssh, deploy_dir }: CompiledHost,
  { kind, name, text, onNewMachine }: TaskRecordFile,
): Promise<boolean> {
  const byteCount = String(Buffer.byteLength(text));
  const words = [
    'sh',
    '-c',
    taskRecordScript,
    'sh',
    deploy_dir,
    kind,
    name,
    byteCount,
    onNewMachine,
  ];
  const command = `${ssh.sudo ? 'sudo -n ' : ''}${words.map(shellQuote).join(' ')}`;

  const ignored = new PassThrough().resume();
  const { input, exitCode } = await connection.attach(command, {
    stdout: ignored,
    stderr: ignored,
  });
  input.end(text);

  const timeoutError = () =>
    new DeployError({
      code: 'E_SSH_TIMEOUT',
      message: `${address} did not write the record in time.`,
      hint: '',
    });
  return (await withDeadline(exitCode, { limitMs: WRITE_LIMIT_MS, timeoutError })) === 0;
}

/** The line before a machine's record of restores. Anything before it is output of the login shell. */
const RESTORES_HEADING = 'starrocks-ha restores';

/**
 * Returns the text of state/restores.json of each machine; '' if it has none.
 * @throws DeployError if a machine cannot read it
 */
export function readRestoreRecords(
  connections: Pick<MachineConnections, 'exec'>,
  hosts: readonly CompiledHost[],
): Promise<string[]> {
  const script = `printf '\\n%s\\n' '${RESTORES_HEADING}' && { [ ! -e "$1" ] || cat "$1"; }`;

  const read = async (host: CompiledHost): Promise<string> => {
    const file = `${host.deploy_dir}/state/restores.json`;
    const { exitCode, stdout, stderr } = await connections.exec(
      host,
      `sh -c ${shellQuote(script)} sh ${shellQuote(file)}`,
    );
    if (exitCode === 0) return stdout.split(`\n${RESTORES_HEADING}\n`)[1] ?? '';

    throw new DeployError({
      code: 'E_RESTORE',
      host: host.address,
      message: `${host.address} cannot read ${file}: ${stderr.trim().split('\n').at(-1) || 'the command was killed'}.`,
      hint: 'Fix that, and run this again.',
    });
  };

  return Promise.all(hosts.map(read));
}
