/** The cluster.yaml of a life as a value, and the changes that a commit can make to it. */

import { isDeepStrictEqual } from 'node:util';
import { type Draft, type DraftHost, withEdits } from '../worlds/declared.ts';
import type { Edit } from '../worlds/recipe.ts';

/** The features that a commit switches on and off. The last three are written at hosts. */
export const SWITCHES = [
  ...([
    'password',
    'deploy user',
    'TLS',
    'proxy',
    'monitoring',
    'secrets',
    'variables',
    'run_as',
  ] as const),
  ...(['racks', 'second BE', 'compute node'] as const),
];

export type Switch = (typeof SWITCHES)[number];
export type Feature = Switch | 'host names' | 'bastion' | 'sudo' | 'maintenance' | 'object storage';

/** The index of a host is that of its machine in the lab. A host is null if its machine has left. */
export interface ClusterFile extends Draft {
  readonly features: readonly Feature[];
  readonly allow_outage: boolean;
  /** A `conf` edit changes a line that a running node can take. */
  readonly live: boolean;
  /** The lines of `hosts` are sorted by these numbers, of which each machine has one. */
  readonly lines: readonly number[];
  /** The machine in maintenance. */
  readonly resting?: number;
}

export type Change =
  Edit | { readonly kind: 'switch'; readonly feature: Switch; readonly at: number };

/** Returns the indexes of the hosts that fit. */
export const placesIn = (
  { hosts }: Draft,
  fits: (host: DraftHost) => boolean = () => true,
): number[] => hosts.flatMap((host, index) => (host !== null && fits(host) ? index : []));

export const backendPlacesIn = (draft: Draft): number[] => placesIn(draft, ({ be }) => be > 0);

export function withHostAt(file: ClusterFile, place: number, host: DraftHost | null): ClusterFile {
  const length = Math.max(file.hosts.length, place + 1);
  return {
    ...file,
    hosts: Array.from({ length }, (_, at) => (at === place ? host : (file.hosts[at] ?? null))),
  };
}

export function isSwitchedOn(file: ClusterFile, feature: Switch): boolean {
  const hasHost = (fits: (host: DraftHost) => boolean): boolean => placesIn(file, fits).length > 0;
  if (feature === 'racks') return hasHost(({ location }) => location !== undefined);
  if (feature === 'second BE') return hasHost(({ be }) => be > 1);
  if (feature === 'compute node') return hasHost(({ cn }) => cn !== undefined);
  return file.features.includes(feature);
}

export function withChange(file: ClusterFile, change: Change): ClusterFile {
  if (change.kind !== 'switch') return { ...file, ...withEdits(file, [change]) };
  const { feature, at } = change;
  const isOn = isSwitchedOn(file, feature);
  const backends = backendPlacesIn(file);
  const chosen = isOn ? undefined : backends[at % backends.length];
  const withEach = (edit: (host: DraftHost, place: number) => DraftHost): ClusterFile => ({
    ...file,
    hosts: file.hosts.map((host, place) => host && edit(host, place)),
  });
  switch (feature) {
    case 'racks':
      return withEach(({ location: _, ...host }, place) =>
        isOn ? host : { ...host, location: `rack:${(place % 3) + 1}` },
      );
    case 'second BE':
      return withEach((host, place) => ({
        ...host,
        be: place === chosen ? 2 : Math.min(host.be, 1),
      }));
    case 'compute node':
      return withEach(({ cn: _, ...host }, place) =>
        place === chosen ? { ...host, cn: '' } : host,
      );
    default:
      return {
        ...file,
        features: isOn ? file.features.filter(one => one !== feature) : [...file.features, feature],
      };
  }
}

/** Puts the hosts that `now` has added on machines that had left before, as far as there are such machines. */
export function onFormerMachines(was: ClusterFile, now: ClusterFile): ClusterFile {
  let file = now;
  for (const [place, host] of was.hosts.entries()) {
    const last = file.hosts.length - 1;
    if (host !== null || last < was.hosts.length) continue;
    const hosts = file.hosts.with(place, file.hosts[last] ?? null).slice(0, last);
    file = { ...file, hosts, master: file.master === last ? place : file.master };
  }
  return file;
}

/** Returns `now` with these fields of `source`. A field that `source` lacks is removed. */
export const withFieldsOf = <T extends object>(now: T, source: T, fields: readonly string[]): T =>
  Object.fromEntries([
    ...Object.entries(now).filter(([name]) => !fields.includes(name)),
    ...Object.entries(source).filter(([name]) => fields.includes(name)),
  ]) as T;

/** Takes back the commit that led from `before` to `after`. Later changes stay, unless they concern the same field. */
export function withCommitReverted(
  now: ClusterFile,
  before: ClusterFile,
  after: ClusterFile,
): ClusterFile {
  const hosts = now.hosts.map((host, place) => {
    const [old = null, changed = null] = [before.hosts[place], after.hosts[place]];
    if (old === null || changed === null) return old === changed ? host : old;
    return host && withFieldsOf(host, old, differingFields(old, changed));
  });
  const wasSwitched = (one: Feature): boolean =>
    before.features.includes(one) !== after.features.includes(one);
  const features = [
    ...now.features.filter(one => !wasSwitched(one)),
    ...before.features.filter(wasSwitched),
  ];
  return { ...withFieldsOf(now, before, differingFields(before, after)), hosts, features };
}

const differingFields = <T extends object>(one: T, other: T): string[] =>
  Object.keys({ ...one, ...other }).filter(
    name => !isDeepStrictEqual(one[name as keyof T], other[name as keyof T]),
  );
