/** Draws lives: a healthy cluster, and ten valid commits with some harmless mishaps. */

import * as fc from 'fast-check';
import { drawValues } from '../draw.ts';
import {
  backendPlacesIn,
  type Change,
  type ClusterFile,
  placesIn,
  SWITCHES,
} from './cluster-file.ts';
import {
  type Commit,
  impossibleKeysOf,
  isClone,
  type Life,
  type Mishap,
  type Transition,
  transitionsOf,
} from './life.ts';
import {
  drawOrdinaryDays,
  EDIT_KINDS,
  editOf,
  lifeOfDay,
  NOT_ON_OBJECT_STORAGE,
  type Offer,
} from './ordinary-days.ts';
import { compiles, paperYaml, replicasOf } from './ordinary-yaml.ts';

const COMMITS = 10;
const MOST_MACHINES = { atFirst: 4, atOnce: 6, ofTheLife: 8 };

/** Three commits in eight have a mishap. */
const MISHAP_WEIGHTS: Readonly<Record<Mishap['kind'] | 'none', number>> = {
  none: 20,
  'broken connection': 5,
  'pruned container': 3,
  'hand edit': 1,
  'loaded hand edit': 1,
  clone: 1,
  'clone of a stopped BE': 1,
};

/** The same seed gives the same lives, and a higher count only adds lives. */
export async function drawLives(seed: number, count: number, offer: Offer): Promise<Life[]> {
  const seeds = await drawValues(fc.nat(), seed, count);
  return Promise.all(seeds.map((own, index) => drawLife(own, 2 + (index % 2), offer)));
}

async function drawLife(seed: number, reverts: number, offer: Offer): Promise<Life> {
  const later = Array.from({ length: COMMITS - 2 }, (_, index) => index + 2);
  const [reverting = []] = await drawValues(
    fc.subarray(later, { minLength: reverts, maxLength: reverts }),
    seed,
    1,
  );
  const kinds = Object.entries(MISHAP_WEIGHTS).flatMap(([kind, weight]) =>
    Array(weight).fill(kind),
  );
  const draws = await drawValues(fc.tuple(fc.nat(), fc.constantFrom(...kinds)), seed, COMMITS);
  let life = await newCluster(seed, offer);
  for (const [index, [own, kind]] of draws.entries()) {
    const commits = reverting.includes(index) ? revertsIn(life) : editsIn(life, offer);
    const troubled = fc
      .tuple(commits, mishapOf(kind))
      .map(([commit, mishap]) => ({ ...commit, ...mishap }));
    // A small cluster has no room for some mishaps, and later commits can leave nothing to revert.
    life = await withValidCommit(life, [troubled, commits, editsIn(life, offer)], own);
  }
  return life;
}

/** Adds a commit from the first of these choices that gives a valid one. */
async function withValidCommit(
  life: Life,
  choices: readonly fc.Arbitrary<Commit>[],
  seed: number,
): Promise<Life> {
  for (const choice of choices) {
    const longer = (await drawValues(choice, seed, 100)).map(commit => ({
      ...life,
      commits: [...life.commits, commit],
    }));
    const valid = longer.find(endsWithValidCommit);
    if (valid !== undefined) return valid;
  }
  throw new Error(`No valid commit can follow: ${JSON.stringify(life)}`);
}

/** Returns the cluster of an ordinary day that leaves room to grow, and has no machine in maintenance. */
async function newCluster(seed: number, offer: Offer): Promise<Life> {
  for (const own of await drawValues(fc.nat(), seed, 100)) {
    const [day] = await drawOrdinaryDays(own, 1, offer);
    if (
      day !== undefined &&
      day.hosts.length <= MOST_MACHINES.atFirst &&
      !day.features.includes('maintenance')
    )
      return { ...lifeOfDay(day), commits: [] };
  }
  throw new Error(`The seed ${seed} gives no cluster for a life.`);
}

const revertsIn = ({ commits }: Life): fc.Arbitrary<Commit> =>
  fc.integer({ min: 1, max: commits.length }).map(reverts => ({ changes: [], reverts }));

function editsIn({ first }: Life, { hasNextRelease }: Offer): fc.Arbitrary<Commit> {
  const leftOut: readonly string[] = [
    ...(hasNextRelease ? [] : ['release']),
    ...(first.features.includes('object storage')
      ? [...NOT_ON_OBJECT_STORAGE, ...SWITCHES.slice(-3), 'be-added']
      : []),
  ];
  const isOffered = (name: string): boolean => !leftOut.includes(name);
  const change: fc.Arbitrary<Change> = fc.oneof(
    { weight: 3, arbitrary: fc.oneof(...EDIT_KINDS.filter(isOffered).map(editOf)) },
    {
      weight: 2,
      arbitrary: fc.record({
        kind: fc.constant('switch'),
        feature: fc.constantFrom(...SWITCHES.filter(isOffered)),
        at: fc.nat({ max: 11 }),
      }),
    },
  );
  return fc.record({
    changes: fc.array(change, { minLength: 1, maxLength: 3 }),
    reusesMachines: fc.constantFrom(true, true, true, false),
  });
}

function mishapOf(kind: keyof typeof MISHAP_WEIGHTS): fc.Arbitrary<Pick<Commit, 'mishap'>> {
  const choices = fc.tuple(fc.nat({ max: MOST_MACHINES.ofTheLife - 1 }), fc.nat({ max: 999 }));
  return choices.map(([machine, number]) => {
    if (kind === 'none') return {};
    if (kind === 'broken connection') return { mishap: { kind, machine, step: number } };
    if (kind === 'clone' || kind === 'clone of a stopped BE') return { mishap: { kind, machine } };
    return { mishap: { kind, machine, node: number % 2 === 0 ? 'fe' : 'be' } };
  });
}

/** The last commit changes the file, compiles, fits into the lab, and leaves enough BEs for the tables. */
function endsWithValidCommit(life: Life): boolean {
  const last = transitionsOf(life).at(-1);
  if (last === undefined || !hasHarmlessMishap(last)) return false;
  const { commit, was, now } = last;
  // An impossible change stands alone, because its revert would take the others with it.
  const isAlone = commit.changes.length === 1 && commit.mishap === undefined;
  const movesPort =
    impossibleKeysOf(last).length > 0 || now.hosts.some(host => host?.be_ports_moved);
  return (
    (isAlone || !movesPort) &&
    fitsTheLab(now) &&
    backendPlacesIn(now).length >= replicasOf(life.first) &&
    paperYaml(now) !== paperYaml(was) &&
    compiles(now)
  );
}

const fitsTheLab = (file: ClusterFile): boolean =>
  file.hosts.length <= MOST_MACHINES.ofTheLife &&
  placesIn(file).length <= MOST_MACHINES.atOnce &&
  file.hosts.every(host => (host?.be ?? 0) <= 2) &&
  file.release <= 1;

function hasHarmlessMishap({ commit: { mishap }, was }: Transition): boolean {
  if (mishap === undefined) return true;
  const host = was.hosts[mishap.machine];
  if (host == null) return false;
  const hasBackend = host.be > 0 && !was.features.includes('object storage');
  if (!('node' in mishap)) return !isClone(mishap) || hasBackend;
  if (mishap.node === 'be') return hasBackend;
  // A leader that loses its quorum can lose a write, so nobody stops one of two followers.
  const takesQuorum =
    host.fe === 'follower' && placesIn(was, ({ fe }) => fe === 'follower').length === 2;
  return host.fe !== null && (mishap.kind === 'hand edit' || !takesQuorum);
}
