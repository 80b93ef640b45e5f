import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { unknownWithCause } from '#compiler/base/known-or-unknown.ts';
import type { ManualTask, Remedy } from '#compiler/base/way-out.ts';
import { compile } from '#compiler/compile.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { HEALTH_CHECKS } from '#compiler/health/health-checks.ts';
import { KNOWN_CAUSES } from '#deploy/diagnose/causes.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import { collectNodeEvidence } from '#deploy/diagnose/evidence.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { EMPTY_FE_DATA } from '#deploy/planner/world/build-world.ts';
import { FULL_DEPLOY, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { flawOfAdvice, requestOfRemedy } from '../../worlds/remedies.ts';
import { deployed, stopped } from '../planner/plan/worlds.ts';
import { answersWith, BE, FE, worldWith } from './sick.ts';
import {
  onMachine,
  SICK,
  TROUBLES,
  type Trouble,
  withBe,
  withFe,
  withoutBeImage,
} from './troubles.ts';

/** Compiles three machines. The compiler must have nothing to say about the keys of the sick one. */
function declared(keys: object = {}): ClusterJson {
  const text = stringify({
    cluster: 'analytics',
    starrocks: { version: '4.1.8' },
    master_host: '10.0.0.1',
    hosts: ['10.0.0.1', { address: SICK, ...keys }, '10.0.0.3'],
    defaults: { resources: { memory: '48G' } },
  });
  const { files, diagnostics } = compile({ file: 'cluster.yaml', text, previous: null });
  expect(diagnostics.map(one => `${one.code} ${one.message}`)).toEqual([]);
  return JSON.parse(files?.get('cluster.json')?.text ?? '');
}

/** Returns the world as a run with this cluster.yaml sees it. */
function observed({ reached }: Trouble, desired: ClusterJson, world: World): World {
  if (
    reached === undefined ||
    desired.hosts.some(host => host.address === SICK && reached[0](host))
  )
    return world;
  return {
    ...world,
    hosts: { ...world.hosts, [SICK]: unknownWithCause(reached[1], reached[2] ?? reached[1]) },
  };
}

function afterManualWork(task: ManualTask, { node }: Trouble, world: World): World {
  const service = node.split('/')[1] ?? '';
  if (task === 'remove-container') return onMachine(withoutBeImage)(world);
  if (task === 'stop-container') return stopped(world, SICK, service);
  if (task !== 'move-data-aside') return world;
  const emptied =
    service === 'starrocks-fe'
      ? withFe(EMPTY_FE_DATA, { joined_cluster_id: null })
      : withBe({ storage: 'empty', cluster_id: null, joined_cluster_id: null });
  return onMachine(emptied)(stopped(world, SICK, service));
}

const linesOf = (remedy: Remedy) =>
  'value' in remedy
    ? [
        remedy.key
          .split('.')
          .reduceRight<unknown>((value, key) => ({ [key]: value }), remedy.value) as object,
      ]
    : [];

describe('a person who takes a way out of diagnose has a healthy cluster again', () => {
  it.each(TROUBLES)('$code: $what', one => {
    const { code, node, sickness, world: change = same => same, effect = same => same, had } = one;
    const before = declared(had);
    let world = change(
      sickness === undefined ? deployed(before) : worldWith(node, sickness, deployed(before)),
    );
    const answers = sickness === undefined ? new Map() : answersWith(node, sickness);
    const found = diagnoseCluster(before, observed(one, before, world), answers);
    const remedies =
      found.find(told => told.node === node && told.code === code)?.ways_out?.[one.way ?? 0] ?? [];
    expect(remedies).not.toEqual([]);

    const desired = declared(remedies.flatMap(linesOf)[0] ?? one.chooses ?? had);
    for (const remedy of remedies)
      if ('fix' in remedy) world = afterManualWork(remedy.fix, one, world);
    world = effect(world);
    const requests = remedies.flatMap(remedy =>
      'run' in remedy ? (requestOfRemedy(remedy) ?? []) : [],
    );
    const actions: string[] = [];
    for (const request of requests.length > 0 ? requests : [FULL_DEPLOY]) {
      const seen = observed(one, desired, world);
      const plan = makePlan(desired, seen, request);
      expect(
        [...plan.problems, ...(one.staysDown ? [] : plan.postponed)].map(({ message }) => message),
      ).toEqual([]);
      expect(provePlan(desired, seen, request, plan).problem).toBeNull();
      actions.push(...plan.waves.flatMap(({ steps }) => steps.map(({ action }) => action)));
      world = plan.worldAfter;
    }

    expect(
      actions.filter(action => action !== 'prepare').slice(0, one.steps.length || undefined),
    ).toEqual(one.steps);
    expect(diagnoseCluster(desired, observed(one, desired, world), new Map())).toEqual([]);
  });
});

describe('the advice of each health check and each known cause', () => {
  const desired = declared();
  const evidence = [FE, BE].flatMap(key => {
    const v = readOnlyView(desired, worldWith(key, {}, deployed(desired)));
    const nodes = [...v.frontends, ...v.backends].filter(node => node.key === key);
    return nodes.map(node => collectNodeEvidence(v, node, answersWith(key, {})));
  });
  const all = [...HEALTH_CHECKS, ...KNOWN_CAUSES].flatMap(({ advice }) =>
    typeof advice === 'function' ? evidence.map(advice) : advice,
  );

  it('has a way out, with a value for each command that its hint names', () => {
    expect(all.flatMap(advice => flawOfAdvice(advice) ?? [])).toEqual([]);
  });

  it('edits only keys that cluster.yaml has', () => {
    const keys = all
      .flatMap(({ ways_out }) => ways_out.flat())
      .flatMap(one => ('key' in one ? (one.key ?? []) : []));
    const names = keys.flatMap(key => key.replace(/(?<=_conf)\..*/, '').split('.'));
    const schema = readFileSync('compiler/cluster.schema.json', 'utf8');
    expect(names).toContain('fe_heap');
    expect(names.filter(name => !schema.includes(`"${name}": {`))).toEqual([]);
  });
});
