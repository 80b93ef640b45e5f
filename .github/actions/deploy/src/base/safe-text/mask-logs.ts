/*
 * Masks secrets in logs and conf files that go to other people. The person who collects them may not have a bucket's key,
 * and nobody has an earlier password. So this also masks values by the name or the statement in front of them.
 */
import { maskUrlPasswords } from '#compiler/diagnostics/message-text.ts';
import { holdsSecret, isAwsAccessKey } from '#compiler/rules/secret-detection.ts';
import { createRedactor } from './redact.ts';

/** Lines without one of these words skip the slower search. */
const SUSPECT = /pass|pwd|secret|key|token|credential|_sk|identified|authorization|A[KS]IA|:\/\//i;

/** Inside of `QUOTED`: a doubled quote, or a quote or a backslash after a backslash. */
const ESCAPED = String.raw`\k<quote>\k<quote>|\k<json>\\(?:\k<quote>|\k<json>\\)`;

/** A text in quotes, which JSON may have escaped. It goes to the end of a line that StarRocks has cut. */
const QUOTED = String.raw`(?<quote>(?<json>\\{0,7})["'])(?:${ESCAPED}|(?!\k<quote>).){0,20000}\k<quote>?`;
const VALUE = new RegExp(String.raw`${QUOTED}|[^\s,;|"')}&]+`, 'sy');

/** `name = `, `"name": ` and the like. */
const NAME = /(?<![\w.*-])([\w.*-]{2,200})\\{0,7}["'`]? {0,40}[=:] {0,40}/g;

/** A line of a conf file, or an FE's line about a changed setting. The value is the rest of the line. */
const SETTING = /^[#\s]{0,40}([\w.]+)\s*=\s*|\bset config (\w+) to /;

const SQL_PASSWORD = new RegExp(
  String.raw`(\bIDENTIFIED\s+(?:WITH\s+\S+\s+)?(?:BY|AS)\s*(?:PASSWORD\s*)?|\bPASSWORD\s*\(\s*|\bPASSWORD\s+FOR\s[^=]{1,200}=\s*)${QUOTED}`,
  'gis',
);

const HARMLESS_VALUE = /^(true|false|yes|no|null|\$\{\w+\}?|PASSWORD\(?)$/i;

/** Statements and Java spell names with dots and capitals, and have a few that no conf file has. */
function isSecretName(written: string): boolean {
  const name = written.replaceAll(/[.-]|(?<=[a-z])(?=[A-Z])/g, '_').toUpperCase();
  return holdsSecret(name, '') || /ACCOUNT_KEY|ACCESS_KEY_ID|API_KEY/.test(name);
}

function maskNamedValues(line: string, isSecret: (name: string) => boolean): string {
  let [masked, done] = ['', 0];
  for (const { 0: lead, 1: name = '', index } of line.matchAll(NAME)) {
    if (index < done || !isSecret(name)) continue;
    VALUE.lastIndex = index + lead.length;
    const value = VALUE.exec(line);
    if (value === null || HARMLESS_VALUE.test(value[0])) continue;
    const quote = value[1] ?? '';
    masked += `${line.slice(done, value.index)}${quote}***${quote}`;
    done = value.index + value[0].length;
  }
  return masked + line.slice(done);
}

function maskLine(line: string, isSecret: (name: string) => boolean): string {
  const setting = SETTING.exec(line);
  const end = setting === null ? 0 : setting.index + setting[0].length;
  const isWhole = setting !== null && isSecret(setting[1] ?? setting[2] ?? '') && !HARMLESS_VALUE.test(line.slice(end));
  const rest = (isWhole ? `${line.slice(0, end)}***` : line)
    .replace(SQL_PASSWORD, '$1$2***$2')
    .replace(/(authorization\W{1,9}(?:basic|bearer) )[\w+/=.-]+/gi, '$1***')
    .replace(/\*[0-9A-F]{40}\b/g, '***')
    .replace(/\b[A-Z0-9]{20}\b/g, word => (isAwsAccessKey(word) ? '***' : word));
  return maskNamedValues(rest.replace(/:\/\/[^\s"'|]{1,2000}/g, maskUrlPasswords), isSecret);
}

/** Returns a function that masks a text of whole lines. */
export function createLogMasker(secrets: readonly string[]): (lines: string) => string {
  const redact = createRedactor(secrets);
  // A password such as `secret` takes that word out of the names too.
  const hidesNames = secrets.some(secret => /^\w+$/.test(secret) && SUSPECT.test(secret));
  const isHidden = (text: string): boolean => hidesNames && text.includes('***');
  const isSecret = (name: string): boolean => isHidden(name) || (SUSPECT.test(name) && isSecretName(name));
  return lines =>
    redact(lines)
      .split('\n')
      .map(line => (SUSPECT.test(line) || isHidden(line) ? maskLine(line, isSecret) : line))
      .join('\n');
}
