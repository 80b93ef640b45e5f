import type { Advice, Remedy } from '#compiler/health/way-out.ts';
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
      recovery: { lost: new Set(options['lost']?.split(',')), acceptsLoss: 'accept-loss' in options },
    }),
  };
}

/** Returns how a hint and its values disagree; null if they do not. */
export function flawOfAdvice({ hint, ways_out }: Advice): string | null {
  if (ways_out.length === 0) return `no way out: ${hint}`;
  const verbs: string[] = ways_out.flat().flatMap(one => ('run' in one ? one.run : []));
  const named = [...hint.matchAll(/`npm run (?:repair -- )?(\w+)/g)].map(([, verb = '']) => verb);
  const lacking = named.find(verb => !verbs.includes(verb));
  return lacking === undefined ? null : `only the words name \`${lacking}\`: ${hint}`;
}
