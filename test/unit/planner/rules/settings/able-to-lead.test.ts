import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { createLogMasker } from '#deploy/base/safe-text/mask-logs.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { reviewChange } from '#deploy/planner/review/review.ts';
import type { RunRequest } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { NodeSecrets } from '#deploy/remote/machine/settings/node-secrets.ts';
import { diffSettingsAgainstMachines } from '#deploy/remote/repository/settings-diff.ts';
import { checkSecretsLetFrontendsLead } from '#deploy/run/plan/secret-changes.ts';
import { emptyWorld, everything, machineOf, stopped, withMachine } from '../../plan/worlds.ts';
import { side, three } from '../../review/sides.ts';
import { Compiled } from '../../world/compiled.ts';

const [LEADER, SECOND, THIRD] = ['192.168.1.10', '192.168.1.11', '192.168.1.12'] as const;
const ANY_CASE = 'fe_conf: { enable_table_name_case_insensitive: true }';
const WITH_KEY = 'fe_secrets: { default_master_key: MASTER_KEY }';
const REFUSED = ['E_CANNOT_LEAD'];

const compiled = (defaults: string, version = '4.1.8') =>
  new Compiled(`defaults: { ${defaults} }\n`, { version });

const request = (more: Partial<RunRequest>): RunRequest => ({ ...everything, ...more });

const observed = ({ desired }: Compiled, world: World): World => ({
  ...world,
  ...diffSettingsAgainstMachines(desired, world),
});

const withoutLeader = (world: World): World => ({
  ...[LEADER, SECOND, THIRD].reduce((before, host) => stopped(before, host, 'starrocks-fe'), world),
  cluster: unknownWithReason('no FE leads'),
});

function codesOf(declared: Compiled, world: World, chosen = everything): string[] {
  const { problems, waves } = makePlan(declared.desired.cluster, observed(declared, world), chosen);
  if (problems.length > 0) expect(waves).toEqual([]);
  return problems.map(({ code }) => code);
}

const codesOfChange = (before: Compiled, after: Compiled, chosen = everything): string[] =>
  codesOf(after, after.runningAs(before), chosen);

describe('a setting that only a new leader compares with its metadata', () => {
  it.each([
    ['', ANY_CASE],
    [ANY_CASE, ''],
    [ANY_CASE, 'fe_conf: { enable_table_name_case_insensitive: false }'],
    [WITH_KEY, ''],
  ])('cannot change from `%s` to `%s`, and the review says so', (before, after) => {
    expect(codesOfChange(compiled(before), compiled(after))).toEqual(REFUSED);

    const sideOf = (defaults: string) =>
      side(
        `cluster: analytics\nstarrocks: { version: 4.1.8 }\nmaster_host: ${LEADER}\ndefaults: { ${defaults} }\nhosts: [${three.join(', ')}]\n`,
      );
    const [base, head] = [sideOf(before), sideOf(after)];
    const sides = {
      base: base.json,
      head: head.json,
      baseTextsByPath: base.files,
      headTextsByPath: head.files,
    };
    expect(reviewChange(sides).problems.map(({ code }) => code)).toEqual(REFUSED);
  });

  it.each([
    ['', 'fe_conf: { enable_table_name_case_insensitive: false }'],
    [ANY_CASE, `${ANY_CASE}, resources: { fe_heap: 6G }`],
    [WITH_KEY, `${WITH_KEY}, resources: { fe_heap: 6G }`],
    ['', WITH_KEY],
  ])('may stay or be added from `%s` to `%s`', (before, after) => {
    expect(codesOfChange(compiled(before), compiled(after))).toEqual([]);
  });

  it('is not switched on by an upgrade from a release that has ignored it', () => {
    expect(codesOfChange(compiled(ANY_CASE, '3.5.15'), compiled(ANY_CASE, '4.0.18'))).toEqual(
      REFUSED,
    );
    expect(codesOfChange(compiled(ANY_CASE, '3.5.15'), compiled('', '3.5.15'))).toEqual([]);
  });

  it('reaches no single follower, and blocks no change of the BEs', () => {
    const one = request({ hosts: new Set([SECOND]) });
    expect(codesOfChange(compiled(''), compiled(ANY_CASE), one)).toEqual(REFUSED);
    expect(codesOfChange(compiled(''), compiled(WITH_KEY), one)).toEqual(REFUSED);
    expect(
      codesOfChange(compiled(''), compiled(ANY_CASE), request({ service: 'starrocks-be' })),
    ).toEqual([]);
  });

  it('must be the same on all followers of a new cluster', () => {
    const codesOfBootstrap = (declared: Compiled) =>
      codesOf(declared, emptyWorld(declared.desired.cluster));
    const hosts = [LEADER, SECOND, `{ address: ${THIRD}, ${ANY_CASE} }`];

    expect(codesOfBootstrap(new Compiled('', { hosts }))).toEqual(REFUSED);
    expect(codesOfBootstrap(compiled(ANY_CASE))).toEqual([]);
  });

  it('can be reverted after it has stopped every FE', () => {
    const reverted = compiled('');
    expect(codesOf(reverted, withoutLeader(reverted.runningAs(compiled(ANY_CASE))))).toEqual([]);
  });

  it('is not taken away by a restart that undoes the hand edit which has brought it', () => {
    const declared = compiled('');
    const path = 'conf/fe/fe.conf';
    const uploaded_text = declared.text(LEADER, path);
    const text = `${uploaded_text}enable_table_name_case_insensitive = true\n`;
    const edited_files = [
      { service: 'starrocks-fe', path, current_text: text, loaded_text: text, uploaded_text },
    ];
    const world = withMachine(declared.runningAs(declared), LEADER, machine => ({
      ...machine,
      edited_files,
    }));

    expect(codesOf(declared, world, request({ intent: 'restart' }))).toEqual(REFUSED);
  });

  describe('that has reached only the followers', () => {
    const reverted = compiled('');
    const ofLeader = machineOf(reverted.runningAs(reverted), LEADER);
    const world = withMachine(reverted.runningAs(compiled(ANY_CASE)), LEADER, () => ofLeader);

    it.each(['restart', 'reboot', 'stop'] as const)('keeps the leader from a %s', intent => {
      expect(codesOf(reverted, world, request({ intent, hosts: new Set([LEADER]) }))).toEqual(
        REFUSED,
      );
    });

    it('can be reverted, and lets the whole cluster stop', () => {
      expect(codesOf(reverted, world)).toEqual([]);
      expect(codesOf(reverted, world, request({ intent: 'stop' }))).toEqual([]);
    });
  });
});

describe('the secret of default_master_key', () => {
  const declared = compiled(WITH_KEY);
  const running = observed(declared, declared.runningAs(declared));
  const keyOf = (byte: number): string =>
    `plain:aes_128:${Buffer.alloc(16, byte).toString('base64')}`;

  function problemsWith(given: string | null, world: World, chosen: RunRequest, stored = keyOf(1)) {
    const { cluster } = declared.desired;
    const nodeSecrets = new NodeSecrets(
      cluster.hosts,
      given === null ? {} : { MASTER_KEY: given },
      'keep newer',
    );
    const file = new Map([['SECRET_DEFAULT_MASTER_KEY', stored]]);
    nodeSecrets.addFiles(new Map(three.map(host => [`${host}/starrocks-fe`, file])));

    const plan = makePlan(cluster, world, chosen);
    expect(plan.waves).not.toEqual([]);
    return checkSecretsLetFrontendsLead(
      { desired: declared.desired, request: chosen },
      { nodeSecrets },
      world,
      plan,
    );
  }
  const RESTART = request({ intent: 'restart' });
  const START = request({ intent: 'start' });

  it('may keep its value, in any spelling, or be missing in a plan', () => {
    for (const given of [keyOf(1), keyOf(1).replace('aes', 'AES').replace('==', ''), null])
      expect(problemsWith(given, running, RESTART)).toEqual([]);
  });

  it('gets no other value while a leader proves the old one, and no message shows either', () => {
    const problems = problemsWith(keyOf(2), running, { ...RESTART, revertsSecrets: true });
    expect(problems.map(({ code }) => code)).toEqual(REFUSED);
    expect(JSON.stringify(problems)).not.toMatch(/AQEB|AgIC/);
  });

  it('gets another value in a stopped cluster only on purpose, or in place of a malformed one', () => {
    const down = withoutLeader(running);
    expect(problemsWith(keyOf(2), down, START).map(({ code }) => code)).toEqual(REFUSED);
    expect(problemsWith(keyOf(2), down, { ...START, revertsSecrets: true })).toEqual([]);
    expect(problemsWith(keyOf(2), down, START, 'hunter2')).toEqual([]);
  });

  it('is masked in the log of an FE that has refused it', () => {
    const line = `java.lang.IllegalStateException: default_master_key changed meta:${keyOf(1)} config:${keyOf(2)}\n`;
    expect(createLogMasker([])(line)).toContain(
      'changed meta:plain:aes_128:*** config:plain:aes_128:***\n',
    );
  });

  it('must have the form of a key', () => {
    expect(problemsWith('hunter2', running, RESTART)).toMatchObject([
      { message: expect.stringContaining('Base64') },
    ]);
  });
});
