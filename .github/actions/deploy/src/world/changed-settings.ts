import { holdsSecret } from '#compiler/rules/secret-conf.ts';
import { parseCompiledConf } from './conf-values.ts';
import { liveSettingChanges } from './live-changes.ts';

/** Whether the file has lines `key = value`. */
export const isKeyValueFile = (path: string): boolean => /\.(conf|env)$/.test(path);

/** Longer values, such as JVM options, would hide the other changes. */
const LONGEST = 60;

const SHOWN = 3;

/**
 * Names the settings that differ between two versions of a conf file or env file: `qe_max_connection 4096 → 4097`.
 * @returns '' if no setting differs
 */
export const describeSettingChanges = (before: string, after: string): string =>
  describeValueChanges(parseCompiledConf(before, {}), parseCompiledConf(after, {}));

/** Like `describeSettingChanges`, for a machine's file. If only some lines need a restart, it says which. */
export function describeFileChanges(path: string, release: string, before: string, after: string): string {
  const node = path.endsWith('/fe.conf') ? 'fe' : 'be';
  const live = path.endsWith('.conf') ? liveSettingChanges(node, release, { before, after, changing: [] }) : {};
  const [free, costly] = [true, false].map(isLive => {
    const part = (text: string) =>
      new Map([...parseCompiledConf(text, {})].filter(([name]) => name in live === isLive));
    return describeValueChanges(part(before), part(after));
  });
  return free && costly
    ? `${costly} needs the restart, and ${free} comes with it`
    : describeSettingChanges(before, after);
}

/** Names the values that differ between two maps, such as `qe_max_connection 4096 → 4097`; '' if none does. */
export function describeValueChanges(was: ReadonlyMap<string, string>, is: ReadonlyMap<string, string>): string {
  const names = [...new Set([...was.keys(), ...is.keys()])].filter(name => was.get(name) !== is.get(name));
  const more = names.length > SHOWN ? ` and ${names.length - SHOWN} more settings` : '';
  const shown = names.slice(0, SHOWN).map(name => changeOf(name, was.get(name), is.get(name)));
  return `${shown.join(', ')}${more}`;
}

function changeOf(name: string, was: string | undefined, is: string | undefined): string {
  const values = [was ?? '', is ?? ''];
  if (values.some(value => holdsSecret(name, value)) || values.join('').length > LONGEST) return `another ${name}`;
  if (was === undefined) return `${name} = ${is}`;
  return `${name} ${was} → ${is ?? 'default'}`;
}
