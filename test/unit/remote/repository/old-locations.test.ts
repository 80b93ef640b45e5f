import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { findRemovedLocationLabels } from '#deploy/remote/repository/earlier-settings.ts';
import { cluster, deployed, type HostSketch } from '../../planner/plan/worlds.ts';
import { gitIn } from './git-in.ts';

let folder: string;
const generated = () => join(folder, 'generated');

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-labels-'));
  mkdirSync(generated());
  git('init', '-q', '-b', 'main');
});
afterEach(() => rmSync(folder, { recursive: true }));

const git = (...args: string[]) => gitIn(folder, ...args);

/** Commits what cluster.yaml compiles to. */
function commit(...hosts: readonly HostSketch[]) {
  const desired = cluster([...hosts]);
  writeFileSync(join(generated(), 'cluster.json'), JSON.stringify(desired, null, 2));
  git('add', '-A');
  git('commit', '-q', '--no-gpg-sign', '--allow-empty', '-m', 'another cluster.yaml');
  return desired;
}

/** The world in which BEs have these labels. */
function labelled(...labels: readonly string[]): World {
  const world = deployed(cluster(labels.map(() => ({}))));
  if (!world.cluster.known) throw new Error('the rows are known');
  const backends = world.cluster.value.backends.map((row, at) => ({
    ...row,
    location: labels[at] ?? '',
  }));
  return { ...world, cluster: knownValue({ ...world.cluster.value, backends }) };
}

it('finds BE location labels that were removed from cluster.yaml, and ignores labels set by hand', async () => {
  commit({ location: 'rack:r1' }, { location: 'rack:r2' }, {});
  const now = commit({}, { location: 'rack:r2' }, {});
  commit({ be_conf: 'x' }, { location: 'rack:r2' }, {});
  const first = now.hosts[0]?.address ?? '';
  expect(
    await findRemovedLocationLabels(generated(), now, labelled('rack:r1', 'rack:r2', 'rack:r1')),
  ).toEqual({
    [first]: 'rack:r1',
  });
  expect(
    await findRemovedLocationLabels(generated(), now, labelled('by:hand', 'rack:r2', '')),
  ).toEqual({});
});
