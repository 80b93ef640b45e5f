import { jsonField } from '../contract/any-json.ts';
import type { SourceFinding } from '../diagnostics/finding.ts';

/** The output of the last compile. */
export interface PreviousOutput {
  /** Parsed JSON of cluster.json, or undefined. */
  readonly json: unknown;
  /** Returns the lines of all conf and Compose files. */
  readonly conf: () => string;
}

/** A line of a conf file that holds its value itself, or a variable in a Compose file. */
const LITERAL_SETTING = /^(?:([\w.]+) = (?!\$\{SECRET_)| +- ["']?(\w+)=)/gm;

/**
 * Turns the error about a secret into a warning if generated/ already has that setting, because the cluster runs with
 * it. A new secret stays an error.
 * @param text the file to which the findings refer
 */
export function downgradeKnownSecrets(
  findings: readonly SourceFinding[],
  text: string,
  before: PreviousOutput,
): SourceFinding[] {
  if (!findings.some(({ code }) => code === 'E_CONF_SECRET')) return [...findings];
  const known = new Set([...before.conf().matchAll(LITERAL_SETTING)].map(([, ofConf, variable]) => ofConf ?? variable));
  for (const name of propertiesOf(before.json)) known.add(name);
  return findings.map(one => {
    const name = text.slice(one.at.start, one.at.end).replaceAll(/["']/g, '');
    return one.code === 'E_CONF_SECRET' && known.has(name) ? { ...one, code: 'W_CONF_SECRET' } : one;
  });
}

const propertiesOf = (json: unknown): string[] =>
  ['shared_data', 'backup'].flatMap(bucket => Object.keys(jsonField(jsonField(json, bucket), 'properties') ?? {}));
