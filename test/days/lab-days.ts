/** Chooses, from the simulator's bad days, those that real machines can play. */

import { isDeepStrictEqual } from 'node:util';
import { type Draft, drafts } from '../worlds/declared.ts';
import { type BadDay, drawBadDays, type LastingFault } from '../worlds/operator/bad-days.ts';
import { stageAfter } from '../worlds/operator/model/simulated-day.ts';
import { type Edit, RELEASES, type Recipe } from '../worlds/recipe.ts';

const LAB_FAULTS = [
  ...([
    'machine-dies',
    'machine-dies-and-gets-maintenance',
    'majority-dies',
    'machine-reinstalled',
  ] as const),
  ...(['machine-off', 'machine-unreachable', 'leader-cut-off'] as const),
  ...(['node-stopped', 'all-stopped', 'container-removed'] as const),
  ...(['data-lost', 'data-lost-under-running-be', 'disk-unmounted'] as const),
] satisfies LastingFault[];

export type LabFault = (typeof LAB_FAULTS)[number];

const LAB_EDITS: readonly Edit['kind'][] = [
  ...([
    'conf',
    'release',
    'replication',
    'master-moved',
    'disk-added',
    'data-moved',
    'metadata-moved',
  ] as const),
  ...(['host-added', 'host-removed', 'address-changed', 'role-changed'] as const),
  ...(['fe-added', 'fe-removed', 'be-added', 'be-removed'] as const),
  ...(['be-port-moved', 'fe-port-moved', 'query-port-moved'] as const),
];

const MOST_MACHINES = 5;

export type Past = 'bootstrapped' | 'grown' | 'adopted' | 'deployed by 0.6.0';

export interface LabDay extends BadDay {
  readonly past: Past;
  readonly faults: readonly { readonly kind: LabFault; readonly at: number }[];
}

/** How the second release of a run differs from the first. */
export type NextRelease = 'patch' | 'series' | 'none';

/** The release of the model with which a day begins. The one after it in RELEASES plays the next release. */
const MODEL_RELEASES: Readonly<Record<NextRelease, (typeof RELEASES)[number]>> = {
  patch: '3.5.5',
  series: '3.5.6',
  none: '4.0.4',
};

export const recipeOf = (day: BadDay): Recipe => ({
  ...day,
  before: [],
  after: [],
  live: false,
  monitoring: null,
});

/** The same seed gives the same days, and a higher count only adds days. */
export async function drawLabDays(
  seed: number,
  count: number,
  next: NextRelease,
): Promise<LabDay[]> {
  for (let drawn = 10 * count; ; drawn *= 2) {
    const days = (await drawBadDays(seed, drawn)).flatMap(
      (day, index) => inLabSize(day, index, next) ?? [],
    );
    if (days.length >= count) return days.slice(0, count);
  }
}

/** Returns the day with small machines and the releases of the run; null if no lab can play it. */
function inLabSize(
  { lagging, adopted, restarted: _, ...drawn }: BadDay,
  index: number,
  next: NextRelease,
): LabDay | null {
  if (drawn.fresh || drawn.shared_data || drawn.crashing !== null || !drawn.edits.every(isLabEdit))
    return null;
  const { faults } = drawn;
  if (!faults.every(isLabFault)) return null;
  const hosts = drawn.hosts
    .filter((host, at) => at === 0 || host.fe !== null || host.be > 0)
    .slice(0, MOST_MACHINES)
    .map(({ fe, be }, at) =>
      at === 0 || adopted ? FULL_MACHINE : { fe, be: Math.min(be, 1), rack: 0 },
    );
  const pasts = [
    'bootstrapped',
    'deployed by 0.6.0',
    hosts.length > 1 ? 'grown' : 'bootstrapped',
  ] as const;
  const day: LabDay = {
    ...drawn,
    past: adopted ? 'adopted' : (pasts[index % pasts.length] ?? 'bootstrapped'),
    ...(adopted && { adopted, password: false }),
    hosts,
    replication: Math.min(drawn.replication, 3),
    release: RELEASES.indexOf(MODEL_RELEASES[next]),
    edits: drawn.edits.filter(isNoSecondRelease).map(editInLabSize),
    // For some numbers, the model spares a machine.
    faults: faults.map(({ kind, at }) => ({ kind, at: kind === 'all-stopped' ? 1 : at })),
    // Otherwise a real FE has caught up before the operator arrives.
    ...(lagging !== undefined &&
      faults.some(({ kind }) => kind === 'majority-dies') && { lagging }),
  };
  const { was, now } = drafts(recipeOf(day));
  return !isDeepStrictEqual(was, now) && fitsTheLab(now) && keepsMetadata(day) ? day : null;
}

const FULL_MACHINE = { fe: 'follower', be: 1, rack: 0 } as const;

const isLabFault = (fault: BadDay['faults'][number]): fault is LabDay['faults'][number] =>
  LAB_FAULTS.some(kind => kind === fault.kind);

const isLabEdit = (edit: Edit): boolean =>
  LAB_EDITS.includes(edit.kind) && (edit.kind !== 'conf' || edit.of === 'fe' || edit.of === 'be');

/** A run has the images of two releases. */
const isNoSecondRelease = (edit: Edit, at: number, all: readonly Edit[]): boolean =>
  edit.kind !== 'release' || at === all.findIndex(({ kind }) => kind === 'release');

function editInLabSize(edit: Edit): Edit {
  if (edit.kind === 'release') return { ...edit, by: 1 };
  return edit.kind === 'host-added'
    ? { ...edit, host: { ...edit.host, be: Math.min(edit.host.be, 1), rack: 0 } }
    : edit;
}

/** No machine has several BEs, and one has a BE: a cluster without any does not compile. */
const fitsTheLab = ({ hosts }: Draft): boolean =>
  Math.max(...hosts.map(host => host?.be ?? 0)) === 1;

/** A lab has no backup, so a day that destroys all metadata would leave nothing to judge. */
const keepsMetadata = (day: BadDay): boolean => stageAfter(day).cluster.hasMetadata;
