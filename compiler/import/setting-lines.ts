import { holdsSecret, suggestEnvName } from '../rules/secret-conf.ts';
import { asPlainMapping, isPlainMapping, type PlainMapping, withoutEmptyValues } from './mapping.ts';

/** A line below a key of a host, such as `fe_conf`, or below that key of one of its instances. */
export interface SettingLine {
  readonly key: string;
  readonly name: string;
  readonly value: unknown;
}

const KEYS_WITH_LINES = /^((fe|be)_(conf|env|secrets)|folders|ulimits)$/;

/** Whether an import may drop the line: the cluster keeps its machines, its data and its kind of storage without it. */
export const isOptionalSetting = ({ key, name }: SettingLine): boolean =>
  KEYS_WITH_LINES.test(key) && (key === 'folders' ? name.endsWith('_log') : name !== 'run_mode');

/** Takes some lines out of the entry of a host, also those of its instances. */
export function extractSettingLines(
  entry: PlainMapping,
  isTaken: (line: SettingLine) => boolean,
): { rest: PlainMapping; taken: SettingLine[] } {
  const taken: SettingLine[] = [];
  const restOf = (keys: PlainMapping): PlainMapping =>
    withoutEmptyValues(Object.fromEntries(Object.entries(keys).map(([key, value]) => [key, restBelow(key, value)])));
  const restBelow = (key: string, below: unknown): unknown => {
    if (key === 'instances' && Array.isArray(below)) return below.map(restOf);
    if (!isPlainMapping(below)) return below;
    if (key === 'be') return restOf(below);
    // An emptied `cn` becomes `true`, so that the compute node is not lost.
    if (key === 'cn') return orTrue(restOf(below));
    if (!KEYS_WITH_LINES.test(key)) return below;
    const lines = Object.entries(below).map(([name, value]) => ({ key, name, value }));
    taken.push(...lines.filter(isTaken));
    return Object.fromEntries(lines.filter(line => !isTaken(line)).map(({ name, value }) => [name, value]));
  };
  return { rest: restOf(entry), taken };
}

const orTrue = (keys: PlainMapping): PlainMapping | true => Object.keys(keys).length === 0 || keys;

/** Replaces each secret by the name of a variable of the run, because cluster.yaml is in git. */
export function withSecretsAsVariables(entry: PlainMapping): PlainMapping {
  const { rest, taken } = extractSettingLines(
    entry,
    ({ key, name, value }) => /_(conf|env)$/.test(key) && holdsSecret(name, String(value)),
  );
  const variables = (kind: string): PlainMapping =>
    Object.fromEntries(taken.filter(({ key }) => key.startsWith(kind)).map(({ name }) => [name, suggestEnvName(name)]));
  return withoutEmptyValues({ ...rest, fe_secrets: variables('fe'), be_secrets: variables('be') });
}

/** Returns a sentence for the FEs and one for the BEs, if they have secrets. */
export const secretNotes = (entries: readonly PlainMapping[]): string[] =>
  (['fe', 'be'] as const).flatMap(kind => {
    const variables = new Set(entries.flatMap(entry => Object.values(asPlainMapping(entry[`${kind}_secrets`]))));
    const names = [...variables].join(', ');
    return names === '' ? [] : [`Give the deploy the secrets of the ${kind.toUpperCase()}s as ${names}.`];
  });
