/** Draws ordinary days: a healthy cluster, and a valid change of it. Nothing fails on such a day. */

import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { drawValues } from '../draw.ts';
import { type Draft, drafts } from '../worlds/declared.ts';
import { CALM_DAY, THREE_MACHINES } from '../worlds/operator/bad-days.ts';
import { type Edit, type HostRecipe, recipe } from '../worlds/recipe.ts';
import { type ClusterFile, type Feature, withChange } from './cluster-file.ts';
import { recipeOf } from './lab-days.ts';
import type { Life } from './life.ts';
import { compiles, paperYaml, replicasOf } from './ordinary-yaml.ts';

/** Each feature, with the number of days of which one has it. */
const RARITY_BY_FEATURE = {
  password: 2,
  'deploy user': 4,
  'host names': 2,
  TLS: 2,
  racks: 2,
  proxy: 2,
  monitoring: 2,
  bastion: 2,
  sudo: 2,
  maintenance: 4,
  'object storage': 4,
} as const satisfies Partial<Record<Feature, number>>;

export const FEATURES = Object.keys(RARITY_BY_FEATURE) as (keyof typeof RARITY_BY_FEATURE)[];

/** No deploy may carry out the last four, and the review must say so. */
export const EDIT_KINDS = [
  ...([
    'frontends-moved',
    'conf',
    'host-added',
    'master-replaced',
    'role-changed',
    'replication',
  ] as const),
  ...([
    'host-removed',
    'release',
    'fe-removed',
    'data-moved',
    'address-changed',
    'be-added',
    'location',
  ] as const),
  ...(['fe-added', 'metadata-moved', 'be-removed', 'master-moved', 'disk-added'] as const),
  ...(['machines-replaced', 'be-port-moved', 'fe-port-moved', 'query-port-moved'] as const),
] satisfies Edit['kind'][];

type EditKind = (typeof EDIT_KINDS)[number];
const SOUND_KINDS = EDIT_KINDS.slice(0, -4);

/** Compute nodes have no storage folders, and tables on object storage have no replicas. */
export const NOT_ON_OBJECT_STORAGE: readonly EditKind[] = [
  'replication',
  'data-moved',
  'disk-added',
  'location',
];

export interface OrdinaryDay
  extends Pick<ClusterFile, 'replication' | 'allow_outage' | 'features' | 'live' | 'lines'> {
  readonly hosts: readonly HostRecipe[];
  readonly edits: readonly Edit[];
  /** Chooses the follower that leads. */
  readonly leader: number;
  /** Chooses the machine in maintenance. */
  readonly resting: number;
}

/** The kinds of day that the images of a run can play. */
export interface Offer {
  readonly hasNextRelease: boolean;
  readonly hasObjectStorage: boolean;
}

const MOST_MACHINES = { before: 6, ofTheDay: 9 };
const at = fc.nat({ max: 11 });

const machine: fc.Arbitrary<HostRecipe> = fc.record({
  fe: fc.constantFrom('follower' as const, null, null, 'observer' as const),
  be: fc.constantFrom(1, 1, 0),
  rack: fc.integer({ min: 1, max: 3 }),
});

export function editOf(kind: EditKind): fc.Arbitrary<Edit> {
  switch (kind) {
    case 'conf':
      return fc.record({
        kind: fc.constant(kind),
        of: fc.constantFrom('fe', 'be'),
        at,
        everywhere: fc.boolean(),
      });
    case 'host-added':
      return machine.map(host => ({ kind, host }));
    case 'release':
      return fc.constant({ kind, by: 1 });
    case 'replication':
      return fc.integer({ min: 1, max: 3 }).map(to => ({ kind, to }));
    case 'location':
      return at.map(place => ({ kind, at: place, rack: 4 }));
    default:
      return at.map(place => ({ kind, at: place }));
  }
}

/** A cluster of the simulator's worlds in the size of a lab. Half of them begin with the usual three machines. */
const dayWith = (first: EditKind, others: readonly EditKind[], features: readonly Feature[]) =>
  fc
    .record({
      recipe,
      isUsual: fc.boolean(),
      edits: fc.tuple(editOf(first), fc.array(fc.oneof(...others.map(editOf)), { maxLength: 2 })),
      lines: fc.array(fc.nat({ max: 99 }), {
        minLength: MOST_MACHINES.ofTheDay,
        maxLength: MOST_MACHINES.ofTheDay,
      }),
      leader: at,
      resting: at,
    })
    .map(
      ({
        recipe: { hosts, replication, allow_outage, live },
        isUsual,
        edits,
        ...drawn
      }): OrdinaryDay => {
        const machines = (isUsual ? [...THREE_MACHINES, ...hosts.slice(4)] : hosts)
          .filter(({ fe, be }) => fe !== null || be > 0)
          .slice(0, MOST_MACHINES.before)
          .map(({ fe, be }, index) => ({ fe, be: Math.min(be, 1), rack: (index % 3) + 1 }));
        const racked = <Host extends HostRecipe>(host: Host) =>
          features.includes('racks') ? host : { ...host, rack: 0 };
        return {
          hosts: machines.map(racked),
          replication: Math.min(replication, 3),
          allow_outage,
          features,
          edits: edits
            .flat()
            .map(edit =>
              edit.kind === 'host-added' ? { ...edit, host: racked(edit.host) } : edit,
            ),
          live,
          ...drawn,
        };
      },
    );

function morningOf({
  hosts,
  replication,
  features,
  allow_outage,
  live,
  lines,
}: OrdinaryDay): ClusterFile {
  const { was } = drafts(recipeOf({ ...CALM_DAY, hosts, replication, release: 0 }));
  return { ...was, features, allow_outage, live, lines };
}

export function lifeOfDay(day: OrdinaryDay): Life {
  const resting = restingMachineOf(day);
  const first = { ...morningOf(day), ...(resting !== null && { resting }) };
  return { first, leader: day.leader, commits: [{ changes: day.edits }] };
}

/**
 * The same seed gives the same days, and a higher count only adds days. The first edits go through all kinds in turn,
 * and each kind meets each feature within four turns.
 */
export async function drawOrdinaryDays(
  seed: number,
  count: number,
  offer: Offer,
): Promise<OrdinaryDay[]> {
  const kinds = EDIT_KINDS.filter(kind => kind !== 'release' || offer.hasNextRelease);
  const phases = await drawValues(fc.nat({ max: 3 }), seed, kinds.length * FEATURES.length);
  const seeds = await drawValues(fc.nat(), seed, count);
  return Array.fromAsync(seeds, async (own, index) => {
    const [turn, place] = [Math.floor(index / kinds.length), index % kinds.length];
    const first = kinds[place] ?? 'conf';
    const drawn = FEATURES.filter(
      (feature, number) =>
        (turn + (phases[place * FEATURES.length + number] ?? 0)) % RARITY_BY_FEATURE[feature] === 0,
    );
    const isShared =
      drawn.includes('object storage') &&
      offer.hasObjectStorage &&
      !NOT_ON_OBJECT_STORAGE.includes(first);
    const features = drawn.filter(feature => feature !== 'object storage' || isShared);
    const others = SOUND_KINDS.filter(
      kind => kinds.includes(kind) && !(isShared && NOT_ON_OBJECT_STORAGE.includes(kind)),
    );
    const validAmong = async (count: number) =>
      (await drawValues(dayWith(first, others, features), own, count)).find(isValid);
    const day = (await validAmong(10)) ?? (await validAmong(400));
    if (day === undefined)
      throw new Error(`No valid day has the edit ${first} and ${features.join(', ')}.`);
    return day;
  });
}

/** Each edit changes the file, each file compiles, and enough BEs stay for the tables. */
function isValid(day: OrdinaryDay): boolean {
  const was = morningOf(day);
  const all = [
    was,
    ...day.edits.map((_, index) => day.edits.slice(0, index + 1).reduce(withChange, was)),
  ];
  const now = all.at(-1) ?? was;
  const backends = ({ hosts }: Draft): number[] => hosts.map(host => host?.be ?? 0);
  const staying = backends(now).reduce((sum, count) => sum + count, 0);
  if (now.hosts.length > MOST_MACHINES.ofTheDay || now.release > 1) return false;
  if (all.some(draft => Math.max(...backends(draft)) !== 1) || staying < replicasOf(was))
    return false;
  const texts = all.map(paperYaml);
  if (new Set(texts).size < texts.length) return false;
  // A machine in maintenance takes no change, and leaves enough others to work with.
  const resting = restingMachineOf(day);
  if (
    day.features.includes('maintenance') &&
    (resting === null || !keepsMachine(day, was, now, resting))
  )
    return false;
  return compiles(was) && compiles(now);
}

const keepsMachine = ({ edits }: OrdinaryDay, was: Draft, now: Draft, index: number): boolean =>
  edits[0]?.kind === 'machines-replaced' || isDeepStrictEqual(was.hosts[index], now.hosts[index]);

/** Returns the index of the machine that is in maintenance all day; null if there is none. It is never the first. */
const restingMachineOf = ({ features, hosts, resting }: OrdinaryDay): number | null =>
  features.includes('maintenance') && hosts.length > 1 ? 1 + (resting % (hosts.length - 1)) : null;
