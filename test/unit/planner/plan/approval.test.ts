import { describe, expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { approvalForPlan, unapprovedSteps } from '#deploy/planner/plan/approval.ts';
import { availabilityImpactPerWave } from '#deploy/planner/plan/impact.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { stepTitle } from '#deploy/planner/world/step.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { cluster, deployed, everything, meets, plannedSteps, stopped } from './worlds.ts';

const before = cluster([{}, {}, {}]);
const changed = cluster([{ be_conf: 'new' }, { be_conf: 'new' }, {}]);

const planOf = (desired: ClusterJson, world: World) => makePlan(desired, world, everything);

describe('a plan approval', () => {
  const approval = approvalForPlan(changed, planOf(changed, deployed(before)));

  it('names services, actions and new digests, and not who leads or what runs now', () => {
    expect(approval.steps).toEqual([
      {
        host: '10.0.0.1',
        service: 'starrocks-be',
        action: 'restart',
        digest: 'be-0-new',
        outage: null,
      },
      {
        host: '10.0.0.2',
        service: 'starrocks-be',
        action: 'restart',
        digest: 'be-0-new',
        outage: null,
      },
    ]);
    const down = stopped(deployed(before), '10.0.0.1', 'starrocks-fe');
    expect(approvalForPlan(changed, planOf(changed, down)).tree).toBe(approval.tree);
  });

  it('covers a subset of its steps, as when another run has done the rest', () => {
    const [, ...rest] = plannedSteps(changed, deployed(before)).filter(
      step => step.action === 'restart',
    );
    expect(unapprovedSteps(approval, changed, rest)).toEqual([]);
  });

  it('covers a start where a restart was approved: the node has died meanwhile', () => {
    const steps = plannedSteps(changed, stopped(deployed(before), '10.0.0.1', 'starrocks-be'));
    expect(steps.map(stepTitle)).toContain('start starrocks-be on 10.0.0.1');
    expect(unapprovedSteps(approval, changed, steps)).toEqual([]);
  });

  it('does not cover another service, another digest, or another machine', () => {
    const more = cluster([{ be_conf: 'newer', fe_conf: 'x' }, { be_conf: 'new' }, {}]);
    expect(
      unapprovedSteps(approval, more, plannedSteps(more, deployed(before))).map(stepTitle),
    ).toEqual(['restart starrocks-be on 10.0.0.1', 'restart starrocks-fe on 10.0.0.1']);
    const stranger = stopped(deployed(before), '10.0.0.3', 'starrocks-be');
    expect(
      unapprovedSteps(approval, changed, plannedSteps(changed, stranger)).map(stepTitle),
    ).toEqual(['start starrocks-be on 10.0.0.3']);
  });

  const renamed = (desired: ClusterJson, changes: object): ClusterJson => ({
    ...desired,
    hosts: desired.hosts.map((host, at) => (at === 0 ? { ...host, ...changes } : host)),
  });
  const ssh = (changes: object): ClusterJson =>
    renamed(changed, { ssh: { ...(changed.hosts[0]?.ssh ?? {}), ...changes } });

  it.each<[string, ClusterJson]>([
    ['a location label', renamed(changed, { location: 'rack:r9' })],
    ['maintenance', renamed(changed, { maintenance: true })],
    ['the user of SSH', ssh({ user: 'mallory' })],
    ['the port of SSH', ssh({ port: 2222 })],
    ['the machine that SSH reaches', ssh({ host: '10.9.9.9' })],
    ['a pinned host key', ssh({ host_key: 'SHA256:other' })],
    ['a bastion', ssh({ bastion: { host: 'jump', port: 22, user: 'root', host_key: null } })],
    ['allow_outage', { ...changed, allow_outage: true }],
    ['a timeout', { ...changed, timeouts: { ...changed.timeouts, drain: 1 } }],
    ['the variable of the password', { ...changed, password_env: 'STARROCKS_PASSWORD' }],
  ])(
    "gets another configuration hash when %s changes, although no host's files do",
    (_what, other) => {
      expect(approvalForPlan(other, planOf(changed, deployed(before))).tree).not.toBe(
        approval.tree,
      );
    },
  );

  it("covers a step's outage only if the approved plan showed it, and also covers that step without the outage", () => {
    const small = (fe_conf: string) =>
      cluster([{ fe_conf }], { allow_outage: true, default_replication_num: 1 });
    const [was, desired] = [small(''), small('x')];
    const steps = plannedSteps(desired, deployed(was));
    const outages = steps.flatMap(step => step.outage ?? []);
    expect(outages.length).toBe(1);
    const shown = approvalForPlan(desired, planOf(desired, deployed(was)));
    const quiet = steps.map(step => ({ ...step, outage: null }));
    expect([
      unapprovedSteps(shown, desired, steps),
      unapprovedSteps(shown, desired, quiet),
    ]).toEqual([[], []]);
    const unseen = approvalForPlan(desired, { digest: '', waves: [{ steps: quiet }] });
    expect(unapprovedSteps(unseen, desired, steps).map(step => step.outage)).toEqual(outages);
  });

  it('gets another configuration hash when generated/ changes, and the same digest for the same plan', () => {
    const other = cluster([{ be_conf: 'new' }, { be_conf: 'new' }, { app: 'x' }]);
    expect(approvalForPlan(other, planOf(other, deployed(before))).tree).not.toBe(approval.tree);
    expect(planOf(changed, deployed(before)).digest).toBe(approval.digest);
  });
});

describe('the availability impact of a plan', () => {
  it('counts the followers and replicas that remain during each restart', () => {
    const desired = cluster([{ fe_conf: 'x' }, { be_conf: 'y' }, {}]);
    const plan = planOf(desired, deployed(before));
    const told = availabilityImpactPerWave(desired, plan);
    expect(plan.waves.map((wave, at) => [wave.title, told[at]])).toEqual([
      [
        'upload the files and pull the images',
        {
          down: [],
          quorum: { up: 3, needed: 2, all: 3 },
          replicas: { away: 0, allowed: 1, left: 3, all: 3 },
          next_failure: null,
          clients: [],
        },
      ],
      [
        'restart BEs',
        {
          down: ['10.0.0.2/starrocks-be'],
          quorum: { up: 3, needed: 2, all: 3 },
          replicas: { away: 1, allowed: 1, left: 2, all: 3 },
          next_failure:
            'If one more BE fails, writes may stop for tablets with 1 of 3 replicas left.',
          is_routine: true,
          clients: ['CREATE TABLE fails while only 2 of 3 machines run a BE: a table needs 3.'],
        },
      ],
      [
        'restart the leader',
        {
          down: ['10.0.0.1/starrocks-fe'],
          quorum: { up: 2, needed: 2, all: 3 },
          replicas: { away: 0, allowed: 1, left: 3, all: 3 },
          next_failure: 'If one more FE fails, there is no leader until one is back.',
          is_routine: true,
          clients: [
            expect.stringMatching(/^Writes and DDL pause/),
            expect.stringMatching(/^Queries .* cut off/),
          ],
        },
      ],
    ]);
  });

  it('has no node down when a machine is added', () => {
    const grown = cluster([{}, {}, {}, {}]);
    const world = meets(grown, deployed(before));
    expect(
      availabilityImpactPerWave(grown, planOf(grown, world)).flatMap(impact => impact.down),
    ).toEqual([]);
  });
});
