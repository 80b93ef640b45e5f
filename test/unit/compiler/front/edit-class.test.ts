import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import {
  describeKeyChangeImpact,
  type KeyChangeImpactKind,
  parseKeyChangeImpact,
  resolveSchemaRef,
  type SchemaKey,
  type SchemaNode,
  schemaKeys,
} from '#compiler/schema/keys.ts';
import { simulateRun } from '#deploy/planner/plan/plan.ts';
import { simulateClusterAtBaseCommit } from '#deploy/planner/review/review.ts';
import { FULL_DEPLOY } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { changeOf, type Edited, edit, editsOf, holdsOnly, named, PLAIN, TRIED } from './edits.ts';

/** What the review of a pull request takes for the world that a deploy meets, once that has staged its files. */
function worldOf({ before, after }: Edited): World {
  const world = simulateClusterAtBaseCommit(before, after);
  const staged = new Map(after.hosts.map(({ address, digest }) => [address, [digest]]));
  const hosts = Object.entries(world.hosts).map(([address, answer]) => [
    address,
    answer.known
      ? knownValue({ ...answer.value, staged_digests: staged.get(address) ?? [] })
      : answer,
  ]);
  return { ...world, hosts: Object.fromEntries(hosts) };
}

const keys = schemaKeys();
const classed = keys.flatMap(key =>
  key.changeImpact === null ? [] : [{ ...key, changeImpact: key.changeImpact }],
);
const byPath = (wanted: (key: (typeof classed)[number]) => boolean) =>
  classed.filter(wanted).map(key => [key.path, key] as const);
const ofClass = (name: KeyChangeImpactKind) =>
  byPath(({ changeImpact }) => changeImpact.class === name);

/** The nodes of the schema that stand for keys, at any depth. */
function keyNodes(owner: SchemaNode): SchemaNode[] {
  const inside = [owner, ...(owner.items === undefined ? [] : [resolveSchemaRef(owner.items)])];
  return inside.flatMap(node =>
    Object.values(node.properties ?? {})
      .map(resolveSchemaRef)
      .flatMap(key => [key, ...keyNodes(key)]),
  );
}

/** Everything in the schema that carries a class. */
function annotated(node: unknown): unknown[] {
  if (typeof node !== 'object' || node === null) return [];
  return [...('x-edit' in node ? [node] : []), ...Object.values(node).flatMap(annotated)];
}

describe("the schema's edit class (x-edit), which says what changing a key does,", () => {
  it('is declared for every key that holds a value, and for no mapping that only holds keys', () => {
    expect(
      keys.filter(key => (key.changeImpact === null) !== holdsOnly(key)).map(({ path }) => path),
    ).toEqual([]);
  });

  it('appears only on keys of cluster.yaml', () => {
    const known = new Set<unknown>(keyNodes(schema));
    expect(annotated(schema).filter(node => !known.has(node))).toEqual([]);
  });

  // This test compiles all edits, and the others use them.
  it('is tested with valid edits for every key, and for no unknown key', {
    timeout: 240_000,
  }, () => {
    expect(classed.filter(key => editsOf(key).length === 0).map(({ path }) => path)).toEqual([]);
    const known = new Set(classed.flatMap(({ path, name }) => [path, name]));
    expect(Object.keys(TRIED).filter(key => !known.has(key))).toEqual([]);
  });

  it.each(byPath(({ changeImpact }) => changeImpact.class !== 'immutable'))(
    'matches what an edit really changes for %s',
    (_path, key) => {
      const { changeImpact } = key;
      const changes = editsOf(key).map(changeOf);
      expect([...new Set(changes.map(change => change.class))]).toEqual([changeImpact.class]);
      if (!changeImpact.redistributesMemory)
        expect(new Set(changes.map(({ services }) => services))).toEqual(
          new Set([changeImpact.services]),
        );
      if (key.path.startsWith('hosts[].')) {
        const touched = new Set(changes.flatMap(({ hosts }) => hosts));
        expect([...touched].filter(address => !/\.1[34]$/.test(address))).toEqual([]);
      }
    },
  );

  it.each(byPath(({ changeImpact }) => changeImpact.redistributesMemory))(
    'correctly declares that an edit of %s restarts other services by redistributing memory',
    (_path, key) => {
      const own = key.changeImpact.services;
      const restarted = editsOf(key).map(edited => changeOf(edited).services);
      expect(restarted.filter(services => services !== own && services !== null)).not.toEqual([]);
      expect(restarted.filter(services => own !== null && !services?.includes(own))).toEqual([]);
    },
  );
});

/** What the planner answers: operations by wave, and codes of everything that it does not do. */
function planOf(edited: Edited) {
  const { waves, problems, postponed } = simulateRun(edited.after, worldOf(edited), FULL_DEPLOY);
  const operations = waves.map(wave => wave.steps.flatMap(step => step.operations));
  return { operations, codes: [...new Set([...problems, ...postponed].map(({ code }) => code))] };
}

/** The kinds of operations that some edit of the key takes, and the codes of what is refused. */
function answersTo(key: SchemaKey): string[] {
  const said = editsOf(key).flatMap(edited => {
    const { operations, codes } = planOf(edited);
    return [...operations.flat().map(({ kind }) => kind), ...codes];
  });
  return [...new Set(said)];
}

const refused = [
  'E_OTHER_STORAGE',
  'E_OTHER_CLUSTER',
  'E_FE_PORT_MOVED',
  'E_BE_PORT_MOVED',
  'E_DATA_MOVED',
];

function expectRefusal(edited: Edited): void {
  const { operations, codes } = planOf(edited);
  expect(operations).toEqual([]);
  expect(codes.filter(code => refused.includes(code))).not.toEqual([]);
}

describe('the planner, for an edit of cluster.yaml,', () => {
  it.each([...ofClass('membership'), ...ofClass('rolling')])(
    'can carry out a change of %s unless the quorum forbids it',
    (_path, key) => {
      const codes = editsOf(key).flatMap(edited => planOf(edited).codes);
      expect(codes.filter(code => code !== 'E_GATE')).toEqual([]);
    },
  );

  it.each(ofClass('none'))('has nothing to do for %s', (_path, key) => {
    expect(answersTo(key)).toEqual([]);
  });

  it.each(ofClass('refresh'))('only refreshes files for %s', (path, key) => {
    expect(answersTo(key)).toEqual([path.startsWith('firewall') ? 'writeFilter' : 'refresh']);
  });

  it.each(ofClass('live'))('only runs SQL for %s', (_path, key) => {
    expect(answersTo(key).filter(kind => kind !== 'tryVolume')).toEqual(['sql']);
  });

  for (const [path, key] of ofClass('immutable')) {
    it(`refuses a change of ${path}`, () => {
      for (const edited of editsOf(key)) expectRefusal(edited);
    });
  }

  it.each([
    ['put into the old one', [{ path: '/disk1' }], [{ path: '/disk1/be' }]],
    ['taken out', [{ path: '/disk1/be' }, { path: '/disk2/be' }], [{ path: '/disk1/be' }]],
    [
      'put in another place',
      [{ path: '/disk1/be' }, { path: '/disk2/be' }],
      [{ path: '/disk2/be' }, { path: '/disk1/be' }],
    ],
  ])('refuses a storage folder that is %s', (_what, from, to) => {
    expectRefusal(edit(PLAIN, 'hosts[].be.storage', from, to));
  });

  for (const [path, key] of ofClass('restart')) {
    it(`restarts the services that ${path} affects, one at a time`, () => {
      for (const edited of editsOf(key)) {
        const { operations, codes } = planOf(edited);
        const restarts = operations.map(wave =>
          wave.flatMap(one => (one.kind === 'activate' ? [one.service] : [])),
        );
        expect(codes).toEqual([]);
        expect(restarts.filter(wave => wave.length > 1)).toEqual([]);
        const kinds = restarts.flat().map(name => (name === 'starrocks-fe' ? 'fe' : 'be'));
        expect(named(kinds)).toBe(changeOf(edited).services);
      }
    });
  }
});

describe('the schema annotation x-edit', () => {
  it('is rendered as a phrase that describes the effect of an edit', () => {
    expect(describeKeyChangeImpact(parseKeyChangeImpact({ class: 'none' }))).toBe(
      'changes nothing on the machines.',
    );
    expect(
      describeKeyChangeImpact(parseKeyChangeImpact({ class: 'restart', services: ['BE', 'FE'] })),
    ).toBe('restarts BEs as replicas allow, then FEs one by one.');
    expect(
      describeKeyChangeImpact(
        parseKeyChangeImpact({ class: 'membership', shares: true, note: 'One by one.' }),
      ),
    ).toBe(
      'lets nodes join or leave; services of the same machine whose memory it changes restart too. One by one.',
    );
  });

  it('is refused if it is incomplete or names an unknown class or service', () => {
    expect(() => parseKeyChangeImpact({ class: 'reboot' })).toThrow('there is no class reboot');
    expect(() => parseKeyChangeImpact({ class: 'restart' })).toThrow('restart lacks services');
    expect(() => parseKeyChangeImpact({ class: 'live', services: ['FE'] })).toThrow(
      'live has services',
    );
    expect(() => parseKeyChangeImpact({ class: 'rolling', services: ['CN'] })).toThrow('not CN');
    expect(() => parseKeyChangeImpact({ class: 'immutable' })).toThrow(
      'does not say what to do instead',
    );
  });
});
