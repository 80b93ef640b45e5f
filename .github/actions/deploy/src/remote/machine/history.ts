import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { shellQuote } from '../../base/shell-text.ts';
import historyScript from './history.sh';

export const readAuditRecordsCommand = (host: CompiledHost): string =>
  ['sh', '-c', shellQuote(historyScript), 'sh', shellQuote(host.deploy_dir)].join(' ');

/** Returns the text of each run record, newest first. Skips any output of the login shell. */
export function splitAuditRecords(stdout: string): string[] {
  const said = stdout.split('\nstarrocks-ha history\n')[1]?.split('\nend\n')[0] ?? '';
  return said
    .split('\n')
    .flatMap(line =>
      /^[A-Za-z0-9+/=]+$/.test(line) && line !== 'end' ? [Buffer.from(line, 'base64').toString('utf8')] : [],
    );
}
