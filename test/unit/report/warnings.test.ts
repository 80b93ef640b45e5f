import { describe, expect, it } from 'vitest';
import type { Deviation } from '#deploy/planner/verify/deviation.ts';
import { mergedFindingNotes, messageWithHostPrefix } from '#deploy/report/note.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { runResultSentence } from '#deploy/report/run-result.ts';
import { renderRunSummaryScreen, withoutWarningsOfPlan } from '#deploy/report/run-screen.ts';
import {
  becomes,
  cluster,
  deployed,
  stopped,
  tableWith,
  withTables,
} from '../planner/plan/worlds.ts';
import { analyticsYaml, reportOf } from './days.ts';
import { ModelledCluster } from './modelled-cluster.ts';
import { report } from './sample.ts';

const screen = (shown: RunReport): string =>
  renderRunSummaryScreen(shown, 'never').replace(/\n +/g, ' ');

const three = cluster([{}, {}, {}]);
const newBeConf = cluster([{ be_conf: 'x' }, {}, {}]);
const routine = reportOf('deploy', newBeConf, becomes(newBeConf, three));

describe('what one more failure would cost', () => {
  const WARNING = /^! If one more/m;

  it('is a detail of a rolling restart in a healthy cluster', () => {
    expect(screen(routine)).not.toMatch(WARNING);
    expect(renderRunAsPlainText(routine, 'never')).toContain('If one more BE fails');
  });

  it('is a warning if a node was down before', () => {
    const world = stopped(becomes(newBeConf, three), '10.0.0.3', 'starrocks-fe');
    expect(screen(reportOf('deploy', newBeConf, world))).toMatch(
      /^! If one more FE fails, there is no leader/m,
    );
  });

  it('is a warning if that failure would take the last replica', () => {
    const world = withTables(becomes(newBeConf, three), tableWith('shop.orders', 2));
    expect(screen(reportOf('deploy', { ...newBeConf, allow_outage: true }, world))).toMatch(
      /^! If one more BE fails, some tablets may have no/m,
    );
  });

  it('is a warning if the nodes stay down', async () => {
    const plan = await new ModelledCluster(analyticsYaml(3)).run('stop', {
      hosts: ['10.0.0.13'],
      dryRun: true,
    });
    expect(screen(plan.report)).toMatch(WARNING);
  });
});

it('a new series is a warning, also if it can be rolled back', async () => {
  const upgraded = new ModelledCluster(analyticsYaml(3, { version: '4.0.18' }), analyticsYaml(3));
  const { dangers } = (await upgraded.run('deploy', { dryRun: true })).report;
  expect(dangers).toEqual([expect.stringContaining('from 4.0 to 4.1')]);
});

describe('the warnings of a plan', () => {
  const dangers = Array.from({ length: 30 }, (_, at) => `Danger ${at}.`);

  it('are all shown, even if they take more than a screen', () => {
    expect(screen({ ...routine, dangers })).toContain('! Danger 29.');
  });

  it('are left out after the run, and new ones are not', () => {
    const done = report({ dangers: ['Danger 1.', 'A job was interrupted.'] });
    expect(withoutWarningsOfPlan(done, { ...routine, dangers }).dangers).toEqual([
      'A job was interrupted.',
    ]);
  });

  it('are left out after the run, also one that has lost its advice', async () => {
    const upgraded = new ModelledCluster(
      analyticsYaml(3, { version: '3.5.6' }),
      analyticsYaml(3, { version: '4.0.18' }),
    );
    const plan = (await upgraded.run('deploy', { dryRun: true })).report;
    const done = (await upgraded.run('deploy')).report;
    expect(done.dangers).toEqual([expect.stringContaining('You cannot roll back')]);
    expect(done.dangers).not.toEqual(plan.dangers);
    expect(withoutWarningsOfPlan(done, plan).dangers).toEqual([]);
  });

  it('are kept if the plan had no steps, because nobody was shown it', () => {
    const idle = { ...reportOf('deploy', three, deployed(three)), dangers };
    expect(withoutWarningsOfPlan(report({ dangers }), idle).dangers).toEqual(dangers);
  });
});

it('a run that is refused shows its reason once, and no plan', () => {
  const lost = {
    code: 'E_CONNECTION_LOST',
    host: null,
    step: 'lock',
    message: 'It was lost.',
    hint: '',
  } as const;
  const refused: RunReport = { ...routine, outcome: 'refused', problems: [lost], advice: [] };
  expect(screen(refused)).toBe(
    'analytics: deploy refused, nothing was changed.\n\n✗ It was lost. E_CONNECTION_LOST\n',
  );
});

it('a refused stop reports the steps that were asked for, with their headline and rows', async () => {
  const hosts = ['10.0.0.14', '10.0.0.15'];
  const { outcome, steps, headline, rows } = (
    await new ModelledCluster(analyticsYaml(5)).run('stop', { hosts })
  ).report;
  expect({
    outcome,
    headline,
    rows,
    steps: steps.map(step => `${step.outcome}: ${step.title}`),
  }).toMatchObject({
    outcome: 'refused',
    headline: 'stops 2 BEs',
    rows: { changes: [] },
    steps: hosts.map(host => `planned: stop starrocks-be on ${host}`),
  });
});

it('the headline of one machine counts no node', () => {
  const one = cluster([{}], { default_replication_num: 1 });
  expect(runResultSentence(reportOf('status', one, deployed(one)))).toContain(
    'The FE and the BE run.',
  );
});

describe('the same finding on several nodes', () => {
  const unknownKey = (node: string, hint = 'Correct it.'): Deviation => ({
    kind: 'unknown-be-setting',
    severity: 'warning',
    health: 'warn',
    node,
    expected: '',
    found: `The BE on ${node.split('/')[0]} does not know mem_limt.`,
    hint,
  });
  const told = (...findings: Deviation[]) =>
    mergedFindingNotes(findings, 'analytics').map(messageWithHostPrefix);

  it('is one note, which names no host twice', () => {
    expect(told(...[1, 2, 3].map(host => unknownKey(`10.0.0.${host}/starrocks-be`)))).toEqual([
      'The BE on 10.0.0.1 does not know mem_limt. The same on 10.0.0.2–3.',
    ]);
  });

  it('stays apart if the ways out differ', () => {
    expect(
      told(unknownKey('10.0.0.1/starrocks-be'), unknownKey('10.0.0.2/starrocks-be', 'Other.')),
    ).toHaveLength(2);
  });

  it('says which of the BEs of a machine has it', () => {
    expect(told(unknownKey('10.0.0.1/starrocks-be-2'))).toEqual([
      'starrocks-be-2: The BE on 10.0.0.1 does not know mem_limt.',
    ]);
  });
});
