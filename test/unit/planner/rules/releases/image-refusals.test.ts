import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { withCheckedImages } from '#deploy/planner/rules/releases/image-refusals.ts';
import { composeUpOperation, nodeStep } from '#deploy/planner/rules/step-builders.ts';
import { buildView, EMPTY_RUN_PROGRESS } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  cluster,
  deployed,
  emptyWorld,
  everything,
  type HostSketch,
  meets,
  plannedSteps,
  stopped,
  withMachine,
  withRows,
} from '../../plan/worlds.ts';

type Images = Partial<Record<'fe' | 'be', string>>;

const DIGEST = `@sha256:${'a'.repeat(64)}`;
const R7 = { fe: 'registry/fe:r7', be: 'registry/be:r7' };
const R8 = { fe: 'registry/fe:r8', be: 'registry/be:r8' };

/** As in compiled files, a node's digest follows its image, and not `starrocks.version`. */
function declared(
  version: string,
  images: Images = {},
  sketches: readonly HostSketch[] = [{}, {}, {}],
): ClusterJson {
  const usual = cluster(sketches);
  const withImage = <S extends { kind: 'fe' | 'be'; digest: string }>(service: S): S => {
    const image = images[service.kind] ?? `starrocks/${service.kind}-ubuntu:${version}`;
    return { ...service, image, digest: `${service.digest}${image}` };
  };
  const hosts = usual.hosts.map(host => {
    const be = host.be.map(withImage);
    const fe = host.fe && withImage(host.fe);
    return { ...host, fe, be, digest: `${host.digest}${fe?.image}${be[0]?.image}` };
  });
  return { ...usual, version, hosts };
}

/** These machines have pulled the reference, and the image has printed this version. */
const withAnswer = (
  world: World,
  image: string,
  version: string,
  addresses = Object.keys(world.hosts),
): World =>
  addresses.reduce(
    (before, address) =>
      withMachine(before, address, machine => ({
        ...machine,
        image_ids_by_reference: {
          ...machine.image_ids_by_reference,
          [image]: `id of ${image} ${version}`,
        },
        versions_by_image_id: {
          ...machine.versions_by_image_id,
          [`id of ${image} ${version}`]: version,
        },
      })),
    world,
  );

/** As version 0.10.0 has left the machines. */
const neverAsked = (world: World): World =>
  Object.keys(world.hosts).reduce(
    (before, address) =>
      withMachine(before, address, ({ versions_by_image_id: _, ...machine }) => machine),
    world,
  );

/** The nodes run these releases, whatever was declared. */
const running = (desired: ClusterJson, fe: string, be: string): World =>
  withRows(neverAsked(deployed(desired)), rows => ({
    ...rows,
    frontends: rows.frontends.map(row => ({ ...row, version: `${fe}-0fee310` })),
    backends: rows.backends.map(row => ({ ...row, version: `${be}-0fee310` })),
  }));

const problems = (desired: ClusterJson, world: World) =>
  makePlan(desired, world, everything).problems;
const codes = (desired: ClusterJson, world: World) =>
  problems(desired, world).map(({ code }) => code);
const kinds = (desired: ClusterJson, world: World) =>
  plannedSteps(desired, world).flatMap(({ operations }) => operations.map(({ kind }) => kind));
const restarts = (desired: ClusterJson, world: World) =>
  plannedSteps(desired, world)
    .filter(({ operations }) => operations.some(({ kind }) => kind === 'activate'))
    .map(({ action, service }) => `${action} ${service}`);
const thrice = (...titles: string[]) => titles.flatMap(title => [title, title, title]);
const review = (base: ClusterJson, head: ClusterJson) =>
  reviewChange({ base, head, baseTextsByPath: new Map(), headTextsByPath: new Map() });

const onR7 = deployed(declared('3.5.21', R7));

describe.each([
  ['tags without a release', R7, R8],
  ['digests', { fe: `registry/fe${DIGEST}`, be: `registry/be${DIGEST}` }, R8],
  [
    'an own numbering',
    { fe: 'registry/fe:1.4.0', be: 'registry/be:1.4.0' },
    { fe: 'r/fe:1.5.0', be: 'r/be:1.5.0' },
  ],
  ['dates', { fe: 'registry/fe:2026.9.1', be: 'registry/be:2026.9.1' }, R8],
  ['tags that name another release', { fe: 'registry/fe:4.1.8', be: 'registry/be:4.1.8' }, R8],
])('a cluster whose images have %s', (_, before, after) => {
  const asked = deployed(declared('3.5.21', before));

  it.each([
    ['were asked', asked],
    ['were never asked', neverAsked(asked)],
  ])('is upgraded in the usual order, with copies of the metadata, if they %s', (_, world) => {
    const newer = declared('4.0.18', after);

    expect(restarts(newer, world)).toEqual(thrice('upgrade starrocks-be', 'upgrade starrocks-fe'));
    expect(kinds(newer, world).filter(kind => kind === 'copyMetadata')).toHaveLength(3);
    expect(
      provePlan(newer, world, everything, makePlan(newer, world, everything)).problem,
    ).toBeNull();
  });

  it('cannot skip a series', () => {
    expect(codes(declared('4.1.8', after), neverAsked(asked))).toEqual(['E_VERSION_PATH']);
  });

  it('gets a new build of its release by a plain restart', () => {
    const rebuilt = declared('3.5.21', after);
    expect(restarts(rebuilt, neverAsked(asked))).toEqual(
      thrice('restart starrocks-be', 'restart starrocks-fe'),
    );
  });

  it('needs no step while nothing changes, and no question for a change of a conf file', () => {
    const tuned = declared('3.5.21', before, [{ be_conf: 'x' }, {}, {}]);

    expect(makePlan(declared('3.5.21', before), neverAsked(asked), everything)).toMatchObject({
      waves: [],
      problems: [],
    });
    expect(kinds(tuned, neverAsked(asked))).not.toContain('askRelease');
  });

  it('is refused a new version while an image stays, also in the review', () => {
    const forgotten = declared('4.0.18', { ...after, be: before.be });

    expect(codes(forgotten, neverAsked(asked))).toEqual(['E_VERSION_IMAGE']);
    expect(review(declared('3.5.21', before), forgotten).problems).toMatchObject([
      { code: 'E_VERSION_IMAGE' },
    ]);
  });
});

describe('a new image', () => {
  it('is asked on every machine before the first node stops or starts', () => {
    for (const world of [onR7, emptyWorld(cluster([{}, {}, {}]))]) {
      const all = kinds(declared('3.5.21', R8), world);
      expect(
        all.slice(0, all.indexOf('activate')).filter(kind => kind === 'askRelease'),
      ).toHaveLength(6);
    }
  });

  it('is not asked under a name that StarRocks has given it, unless a digest overrides the tag', () => {
    const world = deployed(declared('3.5.21'));

    expect(kinds(declared('4.0.18'), world)).not.toContain('askRelease');
    expect(
      kinds(declared('3.5.21', { be: `starrocks/be-ubuntu:3.5.21${DIGEST}` }), world),
    ).toContain('askRelease');
  });

  it('is refused if it brings another release than the declared one', () => {
    const world = withAnswer(onR7, R8.be, '4.1.8-0fee310');
    const refused = makePlan(declared('3.5.21', R8), world, everything);

    expect(refused.waves).toEqual([]);
    expect(refused.problems).toMatchSnapshot([{ code: 'E_VERSION_IMAGE', host: null }]);
  });

  it('is refused for a compute node on a new machine, which has pulled a tag that was pushed again', () => {
    const larger = declared('3.5.21', R7, [{}, {}, {}, { fe: null, be: 0, cn: '' }]);
    const world = withAnswer(meets(larger, onR7), R7.be, '4.0.18-0fee310', ['10.0.0.4']);

    expect(problems(larger, world)).toMatchObject([{ code: 'E_VERSION_IMAGE', host: '10.0.0.4' }]);
  });

  it('under the old tag is refused only once a node would start with it', () => {
    const moved = withAnswer(onR7, R7.be, '4.0.18-0fee310', ['10.0.0.2']);

    expect(codes(declared('3.5.21', R7), moved)).toEqual([]);
    expect(codes(declared('3.5.21', R7), stopped(moved, '10.0.0.2', 'starrocks-be'))).toEqual([
      'E_VERSION_IMAGE',
    ]);
  });

  it.each(['', 'branch-3.5-0fee310', 'UNKNOWN'])(
    'that prints "%s" needs the release in its tag',
    version => {
      const codesFor = (be: string) =>
        codes(declared('3.5.21', { ...R7, be }), withAnswer(onR7, be, version));

      expect(codesFor('registry/be:r8')).toEqual(['E_VERSION_IMAGE']);
      expect(codesFor('registry/be:4.0.18-r8')).toEqual(['E_VERSION_IMAGE']);
      expect(codesFor(`registry/be:3.5.21${DIGEST}`)).toEqual([]);
    },
  );

  it('whose tag names another release gets a warning in the review, and is accepted by its own answer', () => {
    const mistagged = declared('3.5.21', { ...R7, be: 'registry/be:4.1.8' });

    expect(review(declared('3.5.21', R7), mistagged).dangers).toContainEqual(
      expect.stringContaining('tagged 4.1.8'),
    );
    expect(codes(mistagged, withAnswer(onR7, 'registry/be:4.1.8', '3.5.21-fix-0fee310'))).toEqual(
      [],
    );
  });

  it('is asked and judged before a repair command gives it to a node', () => {
    const decide = (world: World) => {
      const request = { ...everything, intent: 'recover' } as const;
      const view = buildView({
        desired: declared('3.5.21', R8),
        world,
        request,
        progress: EMPTY_RUN_PROGRESS,
      });
      const steps = view.frontends
        .slice(0, 1)
        .map(node => nodeStep(node, 'start', '', [composeUpOperation(node)]));
      return withCheckedImages(view, { kind: 'wave', title: 'start', steps });
    };

    expect(decide(onR7)).toMatchObject({
      steps: [{ operations: [{ kind: 'pull' }, { kind: 'askRelease' }] }],
    });
    expect(decide(withAnswer(onR7, R8.fe, '4.0.18'))).toMatchObject({
      problems: [{ code: 'E_VERSION_IMAGE' }],
    });
    expect(decide(withAnswer(onR7, R8.fe, '3.5.21'))).toMatchObject({ title: 'start' });
  });
});

describe('a build of a branch, whose tag names no release either', () => {
  const answering = (version: string | null) => {
    const world = running(declared('3.5.21', R7), '3.5.21', 'branch-3.5');
    return Object.keys(world.hosts).reduce(
      (before, address) =>
        withMachine(before, address, machine => ({
          ...machine,
          image_ids_by_reference: {
            ...machine.image_ids_by_reference,
            'registry/be:3.5.21': `pulled ${R7.be}`,
          },
          ...(version !== null && { versions_by_image_id: { [`pulled ${R7.be}`]: version } }),
        })),
      world,
    );
  };

  it('may stay', () => {
    expect(makePlan(declared('3.5.21', R7), answering(null), everything)).toMatchObject({
      waves: [],
      problems: [],
    });
  });

  it('gets no other image before it has a tag with its release', () => {
    const world = answering('branch-3.5-0fee310');

    expect(problems(declared('4.0.18', R8), world)).toMatchSnapshot([{ code: 'E_VERSION_IMAGE' }]);
    const retagged = declared('3.5.21', { ...R7, be: 'registry/be:3.5.21' });
    expect([codes(retagged, world), restarts(retagged, world)]).toEqual([
      [],
      thrice('restart starrocks-be'),
    ]);
  });
});

describe('a BE that is down', () => {
  it('keeps the FEs from getting ahead of its image', () => {
    const down = ['10.0.0.1', '10.0.0.2', '10.0.0.3'].reduce(
      (world, address) => stopped(world, address, 'starrocks-be'),
      neverAsked(onR7),
    );
    expect(codes(declared('4.0.18', { ...R8, be: R7.be }), down)).toEqual(['E_VERSION_IMAGE']);
  });
});

describe('a cluster that an earlier version has left with images of another release', () => {
  it('needs only the version that it runs', () => {
    const world = running(declared('3.5.21', R8), '4.1.8', '4.1.8');

    expect(codes(declared('3.5.21', R8), world)).toEqual(['E_VERSION_IMAGE', 'E_VERSION_IMAGE']);
    expect(makePlan(declared('4.1.8', R8), world, everything)).toMatchObject({
      waves: [],
      problems: [],
    });
  });

  it('upgrades the BEs that have stayed one series behind', () => {
    const world = running(declared('4.0.18', { be: R7.be }), '4.0.18', '3.5.21');
    expect(restarts(declared('4.0.18', { be: R8.be }), world)).toEqual(
      thrice('upgrade starrocks-be'),
    );
  });

  it('lets BEs that are two series behind catch up, while the FEs stay', () => {
    const left = declared('4.1.8', { be: R7.be });
    const world = running(left, '4.1.8', '3.5.21');
    expect(problems(left, world)).toMatchSnapshot([{ code: 'E_VERSION_IMAGE' }]);

    const between = declared('4.0.18', { fe: 'starrocks/fe-ubuntu:4.1.8', be: R8.be });
    const plan = makePlan(between, world, everything);
    expect([plan.problems, restarts(between, world)]).toEqual([[], thrice('upgrade starrocks-be')]);
    expect(provePlan(between, world, everything, plan).problem).toBeNull();

    const caughtUp = withRows(plan.worldAfter, rows => ({
      ...rows,
      frontends: rows.frontends.map(row => ({ ...row, version: '4.1.8-0fee310' })),
    }));
    expect(restarts(declared('4.1.8'), caughtUp)).toEqual(thrice('upgrade starrocks-be'));
  });

  it('does not roll the BEs back under FEs that stay', () => {
    const world = deployed(declared('4.0.18', R8));
    expect(codes(declared('3.5.21', { ...R7, fe: R8.fe }), world)).toEqual(['E_VERSION_IMAGE']);
  });
});
