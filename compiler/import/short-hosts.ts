import { canonicalJson } from '../emit/wish.ts';
import { asPlainMapping, type PlainMapping, withoutEmptyValues } from './mapping.ts';

/** Keys whose lines at a host are merged with those in `defaults`. */
const MERGED_KEYS: ReadonlySet<string> = new Set([
  'ports',
  'fe_conf',
  'be_conf',
  'fe_env',
  'be_env',
  'fe_secrets',
  'be_secrets',
  'fe_files',
  'be_files',
]);

/** The keys that `defaults` may have for all hosts, in the order in which they are written. */
const DEFAULTS_KEYS = [
  'deploy_dir',
  'be',
  'ports',
  'labels',
  'resources',
  'ulimits',
  'fe_conf',
  'be_conf',
  'fe_java_options',
  'be_java_options',
  'fe_env',
  'be_env',
  'fe_secrets',
  'be_secrets',
  'fe_files',
  'be_files',
  'extra_hosts',
  'run_as',
  'folders',
  'ssh',
];

/**
 * Shortens the host entries without changing their meaning: values that all machines share move into `defaults`, and an
 * entry with no other keys becomes a bare address.
 */
export function factorOutDefaults(entries: readonly PlainMapping[]): {
  readonly defaults: PlainMapping;
  readonly hosts: readonly unknown[];
} {
  const shared = withoutEmptyValues(Object.fromEntries(DEFAULTS_KEYS.map(key => [key, sharedValue(key, entries)])));
  // If most machines have no FE, make that the default and mark the few that have one.
  const hasFewFes = entries.filter(({ fe }) => fe === 'none').length > entries.length / 2;
  const hosts = entries.map(entry => {
    const own = Object.entries(entry).map(([key, value]) => {
      if (shared[key] === undefined || !appliesToHost(key, entry)) return [key, value];
      return [
        key,
        MERGED_KEYS.has(key) ? withoutSharedLines(asPlainMapping(value), asPlainMapping(shared[key])) : undefined,
      ];
    });
    const { address, fe, be, cn, ...others } = Object.fromEntries(own);
    const role = !hasFewFes ? fe : fe === 'none' ? undefined : (fe ?? 'follower');
    const short = withoutEmptyValues({ address, fe: role, be, cn, ...others });
    return Object.keys(short).length === 1 ? address : short;
  });
  return { defaults: { ...(hasFewFes && { fe: 'none' }), ...shared }, hosts };
}

function sharedValue(key: string, entries: readonly PlainMapping[]): unknown {
  const [first, ...others] = entries.filter(entry => appliesToHost(key, entry)).map(entry => entry[key]);
  if (others.length === 0) return undefined;
  if (!MERGED_KEYS.has(key))
    return others.every(other => canonicalJson(other) === canonicalJson(first)) ? first : undefined;
  const lines = Object.entries(asPlainMapping(first));
  return Object.fromEntries(
    lines.filter(([name, value]) => others.every(other => asPlainMapping(other)[name] === value)),
  );
}

/** Settings of FEs mean nothing on a machine without one. Those of BEs also reach a compute node. */
function appliesToHost(key: string, { fe, be, cn }: PlainMapping): boolean {
  if (key.startsWith('fe_')) return fe !== 'none';
  if (key === 'be') return be !== 'none';
  if (key.startsWith('be_') || key === 'ports') return be !== 'none' || cn !== undefined;
  return key !== 'resources' || fe !== 'none';
}

const withoutSharedLines = (lines: PlainMapping, shared: PlainMapping): PlainMapping =>
  Object.fromEntries(Object.entries(lines).filter(([name]) => !Object.hasOwn(shared, name)));
