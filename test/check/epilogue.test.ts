import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { importGraph } from './import-graph.ts';

const STORIES = 'test/e2e';

const NO_CLUSTER = 'it deploys no cluster';
const NOT_KEPT = 'each of its tests has a cluster of its own, and removes it';
const DISKS_IN_MEMORY = 'its nodes have disks in memory, which a power cut would empty';

/** The stories without an epilogue, each with the reason. */
const WITHOUT_EPILOGUE: Readonly<Record<string, string>> = {
  'action.sandbox':
    'it ends with files in generated/ that somebody has edited, which `status` refuses',
  'alerts.sandbox': NO_CLUSTER,
  'as-user.lab': NO_CLUSTER,
  'by-name.lab': 'only the process of the test can resolve the names of its machines',
  'cancel.sandbox': 'it ends with a Docker that fails',
  'diagnose.lab': 'it ends with a failed deploy',
  'diagnose.sandbox': 'its machines keep their faults',
  'docker.lab': NO_CLUSTER,
  'docker.sandbox': NO_CLUSTER,
  'first.lab': 'it wipes its first machines, and no client reaches those behind the bastion',
  'first.sandbox': NOT_KEPT,
  'haproxy.sandbox': NO_CLUSTER,
  'honest-restore.lab': 'it ends with an SQL blacklist that refuses queries',
  'lab.lab': NO_CLUSTER,
  'left-for-later.sandbox':
    'it ends with a cluster.yaml that asks for more memory than a machine has',
  'life.sandbox': 'it ends with a machine that is off',
  'machine-refusals.sandbox': 'it sends operations that no plan would send',
  'manual-commands.sandbox': 'it ends with two of three machines lost',
  'manual.sandbox': 'it ends by deleting its cluster',
  'missing-disks.lab': DISKS_IN_MEMORY,
  'monitoring.sandbox': 'it ends without a quorum',
  'move-data.lab': DISKS_IN_MEMORY,
  'node-and-npm.sandbox':
    'its independent tests repeat the first deploy of `install` with other versions of Node',
  'other-ci.sandbox': 'it ends with a cluster.yaml that a deploy refuses',
  'real-run.lab': NO_CLUSTER,
  'recover.lab': 'it ends with two leaders',
  'release.sandbox': 'it ends with a BE that does not start',
  'second-cluster.sandbox': 'it ends with its only FE switched off',
  'shared-disk.lab': DISKS_IN_MEMORY,
  'staging.sandbox': 'it has two clusters of one machine, and is about the commands between them',
  'starrocks.lab': NOT_KEPT,
  'start.sandbox': NOT_KEPT,
  'terminal.sandbox': 'it ends with a generated/ that does not match cluster.yaml',
  'told-at-github.sandbox': 'it ends with a cluster.yaml that a deploy refuses',
  'wear.lab': DISKS_IN_MEMORY,
};

it('each story ends with the epilogue, unless this file has the reason', () => {
  const without = readdirSync(STORIES)
    .filter(file => file.endsWith('.test.ts'))
    .filter(file => !/^ *epilogue\(/m.test(readFileSync(`${STORIES}/${file}`, 'utf8')))
    .map(file => file.replace('.test.ts', ''));
  expect(without.sort()).toEqual(Object.keys(WITHOUT_EPILOGUE).sort());
});

it.each(['test/e2e/epilogue.ts', 'test/days/judge.ts', 'test/days/witness.ts'])(
  "%s imports nothing from the program's sources, so it cannot share their mistakes",
  async judge => {
    const graph = await importGraph([judge]);
    // This file builds the program that the epilogue starts.
    graph.delete('test/program.ts');
    const reached = new Set([judge]);
    for (const file of reached) for (const imported of graph.get(file) ?? []) reached.add(imported);
    expect(reached).toContain('test/e2e/writing-client.ts');
    expect([...reached].filter(file => /^(#|compiler\/|\.github\/)/.test(file))).toEqual([]);
  },
);
