import { dirname, resolve } from 'node:path';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { redactText } from '../base/safe-text/redact.ts';
import type { DesiredState } from '../remote/repository/desired-state.ts';
import { readProvenance } from '../remote/repository/provenance.ts';
import { secretValuesToMask } from '../remote/repository/secrets.ts';
import type { StreamingConnection } from '../remote/ssh/connection.ts';
import { commandRecord } from '../report/audit-record.ts';
import { keepTaskRecord } from '../run/records/task-records.ts';

/** Plain assignments, and then a plain word. With any other beginning, a word may be a part of a secret. */
const PROGRAM = /^\s*(?:\w+=(?:'[^']*'|"[^"\\`$]*"|[\w./:@%+,=-])*\s+)*([\w./+-]+)(?:[\s;|&<>]|$)/;

/** Returns the program with which a shell command begins, without its arguments and variables. */
export const programOfCommand = (command: string): string =>
  PROGRAM.exec(command)?.[1] ?? 'a shell command';

/** Writes the record of an `exec` on one machine. @returns the machine's address if that has failed */
export type ExecRecorder = (
  connection: StreamingConnection,
  host: CompiledHost,
  outcome: 'started' | 'done' | 'failed',
) => Promise<string[]>;

export async function createExecRecorder(
  command: string,
  desired: DesiredState,
  { generated, service }: { readonly generated: string; readonly service?: string },
): Promise<ExecRecorder> {
  const started = new Date().toISOString();
  const provenance = await readProvenance(dirname(resolve(generated)), process.env);
  const program = redactText(programOfCommand(command), secretValuesToMask(desired, process.env));
  const title = `run ${program}${service === undefined ? '' : ` in ${service}`}`;

  return (connection, host, outcome) => {
    const step = { title, outcome, started, ended: new Date().toISOString() };
    const run = {
      cluster: desired.cluster.cluster,
      mode: 'exec',
      outcome,
      started,
      ended: step.ended,
    } as const;
    return keepTaskRecord(
      { reached: () => connection },
      [host],
      commandRecord({ ...run, steps: [step] }, provenance),
    );
  };
}
