import type { Advice, ManualTask, Remedy, WayOut } from '#compiler/base/way-out.ts';
import { VERB_DESCRIPTIONS } from '#deploy/base/verbs.ts';
import type { RunRequest } from '#deploy/planner/world/cluster-view.ts';

/** Returns what the planner is asked for by this command; null if the command only looks, or is not planned. */
export function requestOfRemedy({
  run,
  host,
  service,
  options = {},
}: Extract<Remedy, { run: string }>): RunRequest | null {
  const verb = Object.entries(VERB_DESCRIPTIONS).find(([name]) => name === run)?.[1];
  if (verb?.kind !== 'change') return null;
  return {
    intent: verb.intent,
    hosts: host === undefined ? null : new Set(host.split(',')),
    service: service ?? null,
    ...(run === 'recover' && {
      recovery: {
        lost: new Set(options['lost']?.split(',')),
        acceptsLoss: 'accept-loss' in options,
      },
    }),
  };
}

const DATA_LOSING_TASKS: readonly ManualTask[] = [
  'drop-tables',
  'restore-snapshot',
  'accept-older-copy',
];

/** Whether a way loses data. `recover` loses none until a person accepts the loss. */
const givesUpData = (way: WayOut): boolean =>
  way.some(one => {
    if ('fix' in one) return DATA_LOSING_TASKS.includes(one.fix);
    if ('edit' in one)
      return 'key' in one && /disks_lost|skip_bad_journal|ignore_unknown/.test(one.key ?? '');
    return 'run' in one && (one.run === 'restore' || 'accept-loss' in (one.options ?? {}));
  });

/** Returns how advice misplaces or hides a loss of data; null if it does not. */
function flawOfDataLoss({ hint, ways_out }: Advice): string | null {
  const first = ways_out.findIndex(givesUpData);
  if (first < 0) return null;
  const keepsData = (way: WayOut) =>
    !givesUpData(way) && !way.some(one => 'run' in one && one.run === 'recover');
  // The general way out is no other cure: its repair is one of the ways before it.
  const cures = ways_out.filter(
    way => !way.some(one => 'edit' in one && one.edit === 'revert-to-deployed'),
  );
  if (cures.slice(first).some(keepsData))
    return `a way that keeps the data follows one that loses it: ${hint}`;
  return /gives? (?:\w+ data )?up|the rest is lost|empty\.|ignore new writes/.test(hint)
    ? null
    : `the loss is not named: ${hint}`;
}

/** Returns how a hint and its values disagree; null if they do not. */
export function flawOfAdvice({ hint, ways_out }: Advice): string | null {
  if (ways_out.length === 0) return `no way out: ${hint}`;
  const verbs: string[] = ways_out.flat().flatMap(one => ('run' in one ? one.run : []));
  const named = [...hint.matchAll(/`npm run (?:repair -- )?(\w+)/g)].map(([, verb = '']) => verb);
  const lacking = named.find(verb => !verbs.includes(verb));
  return lacking === undefined
    ? flawOfDataLoss({ hint, ways_out })
    : `only the words name \`${lacking}\`: ${hint}`;
}
