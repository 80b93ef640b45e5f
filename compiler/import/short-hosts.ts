import { canonical } from '../emit/wish.ts';
import { type Keys, keysOf, keysWithValues } from './mapping.ts';

/** Keys whose lines at a host are merged with those in `defaults`. */
const LINES: ReadonlySet<string> = new Set([
  ...['ports', 'fe_conf', 'be_conf', 'fe_env', 'be_env', 'fe_secrets', 'be_secrets', 'fe_files', 'be_files'],
]);

/** The keys that `defaults` may have for all hosts, in the order in which they are written. */
const SHARED = [
  ...['deploy_dir', 'be', 'ports', 'labels', 'resources', 'ulimits', 'fe_conf', 'be_conf'],
  ...['fe_java_options', 'be_java_options', 'fe_env', 'be_env', 'fe_secrets', 'be_secrets', 'fe_files', 'be_files'],
  ...['extra_hosts', 'run_as', 'folders', 'ssh'],
];

/**
 * Shortens the host entries without changing their meaning: values that all machines share move into `defaults`, and an
 * entry with no other keys becomes a bare address.
 */
export function shortHosts(entries: readonly Keys[]): { readonly defaults: Keys; readonly hosts: readonly unknown[] } {
  const shared = keysWithValues(Object.fromEntries(SHARED.map(key => [key, sharedValue(key, entries)])));
  // If most machines have no FE, make that the default and mark the few that have one.
  const hasFewFes = entries.filter(({ fe }) => fe === 'none').length > entries.length / 2;
  const hosts = entries.map(entry => {
    const own = Object.entries(entry).map(([key, value]) => {
      if (shared[key] === undefined || !isFor(key, entry)) return [key, value];
      return [key, LINES.has(key) ? without(keysOf(value), keysOf(shared[key])) : undefined];
    });
    const { address, fe, be, cn, ...others } = Object.fromEntries(own);
    const role = !hasFewFes ? fe : fe === 'none' ? undefined : (fe ?? 'follower');
    const short = keysWithValues({ address, fe: role, be, cn, ...others });
    return Object.keys(short).length === 1 ? address : short;
  });
  return { defaults: { ...(hasFewFes && { fe: 'none' }), ...shared }, hosts };
}

function sharedValue(key: string, entries: readonly Keys[]): unknown {
  const [first, ...others] = entries.filter(entry => isFor(key, entry)).map(entry => entry[key]);
  if (others.length === 0) return undefined;
  if (!LINES.has(key)) return others.every(other => canonical(other) === canonical(first)) ? first : undefined;
  const lines = Object.entries(keysOf(first));
  return Object.fromEntries(lines.filter(([name, value]) => others.every(other => keysOf(other)[name] === value)));
}

/** Settings of FEs mean nothing on a machine without one. Those of BEs also reach a compute node. */
function isFor(key: string, { fe, be, cn }: Keys): boolean {
  if (key.startsWith('fe_')) return fe !== 'none';
  if (key === 'be') return be !== 'none';
  if (key.startsWith('be_') || key === 'ports') return be !== 'none' || cn !== undefined;
  return key !== 'resources' || fe !== 'none';
}

const without = (lines: Keys, shared: Keys): Keys =>
  Object.fromEntries(Object.entries(lines).filter(([name]) => !Object.hasOwn(shared, name)));
