import { refusedNext } from './follow-hint.ts';
import { read } from './reading.ts';

const head = 'cluster: analytics\nstarrocks: { version: 3.3.18 }\nmaster_host: 192.168.1.10\n';

/** A file whose host entries begin in line 5, column 5. */
export const withHosts = (...entries: string[]): string =>
  `${head}hosts:\n${entries.map(entry => `  - ${entry}\n`).join('')}`;

/** The plain file of three addresses: seven lines. */
export const three = withHosts('192.168.1.10', '192.168.1.11', '192.168.1.12');

/** The same with one more line, the eighth. */
export const withLine = (line: string): string => `${three}${line}\n`;

/** The same with a fourth machine, a BE only, in line 8. */
export const withHost = (keys: string): string =>
  withHosts(
    '192.168.1.10',
    '192.168.1.11',
    '192.168.1.12',
    `{ address: 192.168.1.13, fe: none, ${keys} }`,
  );

/** The same with these keys in `defaults`, in line 8. */
export const withDefaults = (keys: string, release = '3.3.18'): string =>
  `${withVersion(release)}defaults: { ${keys} }\n`;

export const withVersion = (version: string): string => three.replace('3.3.18', version);

/**
 * Every diagnostic as `line:column CODE message`, with the hint behind ` | ` and other places behind ` @ `.
 * @throws if somebody who does what a hint says would be refused for it
 */
export function diagnose(text: string | Uint8Array, previous?: unknown): string[] {
  const { diagnostics } = read(text, previous);
  const misleading = diagnostics.flatMap(one => refusedNext(text, one, diagnostics, previous));
  if (misleading.length > 0) throw new Error(misleading.join('\n'));
  return diagnostics.map(({ line, column, code, message, hint, related = [] }) => {
    const places = related.map(place => ` @ ${place.line}:${place.column}`).join('');
    return `${line}:${column} ${code} ${message} | ${hint}${places}`;
  });
}

/** All that is said about a file with these keys in `defaults`. */
export const saidOf = (keys: string, release?: string): string[] =>
  diagnose(withDefaults(keys, release));

/** The plain file with a `backup`, whose last key is in line 12. */
export const withBackup = (line: string): string =>
  withLine(`backup:
  location: s3://backups/starrocks
  properties: { aws.s3.region: eu-central-1 }
  secrets: { aws.s3.access_key: ID, aws.s3.secret_key: KEY }
  ${line}`);
