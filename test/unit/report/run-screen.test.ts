import { describe, expect, it } from 'vitest';
import { textWidth } from '#compiler/base/text-columns.ts';
import type { Problem } from '#deploy/base/error.ts';
import { mergeNotes, mergeSentencesAcrossHosts, problemNote } from '#deploy/report/note.ts';
import { groupWavesIntoPhases } from '#deploy/report/phases.ts';
import { runResultSentence } from '#deploy/report/run-result.ts';
import { confirmationQuestion, renderRunSummaryScreen } from '#deploy/report/run-screen.ts';
import { days } from './days.ts';
import { hostile, report } from './sample.ts';

const reports = { 3: days(3), 30: days(30) };
const shown = (name: string, machines: 3 | 30 = 3): string => {
  const found = reports[machines][name];
  if (found === undefined) throw new Error(`no ${name}`);
  return renderRunSummaryScreen(found, 'never');
};

describe.each([3, 30] as const)('the summary screen for %i machines', machines => {
  it.each(Object.keys(reports[machines]))(
    'fits in 80 × 24 characters with room for the confirmation prompt: %s',
    name => {
      const lines = shown(name, machines).trimEnd().split('\n');
      expect(lines.length).toBeLessThanOrEqual(21);
      expect(Math.max(...lines.map(textWidth))).toBeLessThanOrEqual(80);
    },
  );
});

it('the screen of a plan begins with the changed setting and its old and new value', () => {
  expect(
    shown('one key changed'),
  ).toBe(`analytics: restarts 3 FEs (qe_max_connection 4096 → 4097). Takes about 100 s.

  1. restart 2 FEs, one at a time: 10.0.0.12–13
  2. restart starrocks-fe on 10.0.0.11

! Writes and DDL pause for a few seconds while the FEs elect a new leader.

--details shows each step, and what one more failure would cost.
`);
});

it('the status screen shows which nodes run, what stops if a machine fails, and what is not deployed', () => {
  expect(
    shown('status with pending changes', 30),
  ).toBe(`analytics: all 3 FEs and 30 BEs run. 3 steps are not deployed: \`npm run plan\`.

MACHINE       FE        BE  RELEASE  DISK  IF IT FAILS
10.0.0.11     leader    1   4.1.8    41 %  about 60 s without a leader
10.0.0.12–13  follower  1   4.1.8    41 %  nothing stops
10.0.0.14–40            1   4.1.8    41 %  nothing stops
StarRocks survives the loss of any one machine.

· A deploy restarts 3 FEs (qe_max_connection 4096 → 4097).
`);
});

it("the status screen shows the cause of a machine's dead nodes once, and names the machine", () => {
  const text = shown('Docker stopped on one machine');
  expect(text).toMatch(
    /^analytics takes reads and writes, but the FE and the BE on 10\.0\.0\.13 are down\./,
  );
  expect(text.match(/^✗ .*/gm)).toEqual([
    expect.stringMatching(/^✗ Docker cannot be used on 10\.0\.0\.13: /),
  ]);
  expect(text).not.toContain('diagnose');
});

it('without an FE majority, the status screen counts unreachable machines and shows their state as unknown', () => {
  expect(shown('no majority')).toMatch(
    /^analytics may fail reads and writes: no FE shows a leader, .*\sdo not answer\. 1 of 3 FEs and 1 of 3 BEs answer\./s,
  );
  for (const host of ['12', '13'])
    expect(shown('no majority')).toMatch(
      new RegExp(`^10\\.0\\.0\\.${host} +unknown +unknown`, 'm'),
    );
  expect(shown('no majority')).toMatch(
    /^10\.0\.0\.11 +follower +1 .+not known: no FE shows a leader$/m,
  );
  expect(shown('no majority').match(/^✗ .*/gm)).toHaveLength(2);
  expect(shown('no majority')).not.toMatch(/^10\.0\.0\.1[23] +follower/m);
});

it('the phases of an upgrade add up to its total time, including the wait for a metadata image', () => {
  const { waves = [], timeline = [] } = reports[3]['an upgrade'] ?? {};
  const inPhases = groupWavesIntoPhases(waves).reduce(
    (sum, { expectedSeconds }) => sum + (expectedSeconds ?? 0),
    0,
  );
  expect(timeline.find(({ action }) => action === 'image')).toMatchObject({ from: 0, to: 35 });
  expect(inPhases).toBe(timeline.at(-1)?.to);
});

it('the confirmation prompt names the risk of an irreversible upgrade or of stopping the cluster', () => {
  const asked = Object.fromEntries(
    Object.entries(reports[3]).map(([name, one]) => [name, confirmationQuestion(one)]),
  );
  expect(asked).toMatchObject({
    'one key changed': 'Do this?',
    'an upgrade': '4.1.8 cannot read the metadata afterwards. Upgrade without a rollback?',
    stop: 'This switches the WHOLE cluster analytics off: no query and no load until `npm run repair -- start`. Go on?',
  });
});

it('the screen warns that a change is not committed before it asks for confirmation', () => {
  const uncommitted = { ...reports[3]['one key changed'], uncommitted: true };
  expect(renderRunSummaryScreen(report(uncommitted), 'never')).toContain(
    '! This change is uncommitted: the next deploy from main reverts it.\n',
  );
});

it('the screen of a failure shows the first log lines and counts the rest', () => {
  const problem = {
    code: 'E_FE_NOT_READY',
    host: '10.0.0.12',
    step: 'restart starrocks-fe',
  } as const;
  const text = renderRunSummaryScreen(
    report({
      outcome: 'failed',
      problems: [
        {
          ...problem,
          message: 'It was not ready.',
          hint: 'Correct it.',
          detail: Array(90).fill(`${'x'.repeat(200)}`),
        },
      ],
    }),
    'never',
  );
  expect(text).toMatch(
    /✗ 10\.0\.0\.12: It was not ready\. E_FE_NOT_READY\n {2}\| x{76}\n {4}x{76}\n {4}x{48}\n/,
  );
  expect(text).toContain('  | … 88 more lines\n  Correct it.\n');
});

it.each(['\u001b[2Jgone', 'a\rb', `${'long '.repeat(900)}`])(
  'the hostile text %j can neither send control characters to the terminal nor overflow the screen',
  text => {
    const lines = renderRunSummaryScreen(hostile(text), 'never').split('\n');
    // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what must be gone
    expect(lines.join('')).not.toMatch(/[\u0000-\u001f\u007f-\u009f]/);
    expect(lines.length).toBeLessThanOrEqual(24);
  },
);

it('the same warning for several machines is merged into one', () => {
  const texts = ['10.0.0.11', '10.0.0.12', '10.0.0.1'].map(
    host => `Docker on ${host} may give 1024 open files.`,
  );
  expect(
    mergeSentencesAcrossHosts(
      [...texts, 'Nobody saw it.'],
      new Set(['10.0.0.1', '10.0.0.11', '10.0.0.12']),
    ),
  ).toEqual([
    'Docker on 10.0.0.11 may give 1024 open files. The same on 10.0.0.12, 10.0.0.1.',
    'Nobody saw it.',
  ]);
});

describe('a machine whose address is a prefix of another address', () => {
  const silent = (host: string, other: string): Problem => ({
    code: 'E_NOT_READY',
    host,
    step: null,
    message: `The helper ${other} does not answer.`,
    hint: '',
  });

  it('is named with its problem, even if the message mentions the longer address', () => {
    const failed = report({ outcome: 'refused', problems: [silent('10.0.0.1', '10.0.0.12')] });
    const text = renderRunSummaryScreen(failed, 'never').replace(/\s+/g, ' ');
    expect(runResultSentence(failed)).toContain(
      'nothing was changed: 10.0.0.1: The helper 10.0.0.12 does not answer.',
    );
    expect(text).toContain('✗ 10.0.0.1: The helper 10.0.0.12 does not answer.');
  });

  it('is grouped only with machines that have the same problem', () => {
    const all = [
      silent('10.0.0.1', '10.0.0.12'),
      silent('10.0.0.2', '10.0.0.22'),
      silent('10.0.0.3', '10.0.0.12'),
    ];
    expect(mergeNotes(all.map(problemNote)).map(({ places }) => places)).toEqual([
      ['10.0.0.1', '10.0.0.3'],
      ['10.0.0.2'],
    ]);
  });
});

it('the screen shows the error of a failed step before the diagnosis of its machine', () => {
  const { diagnoses } = reports[3]['Docker stopped on one machine'] ?? expect.unreachable();
  const [step = expect.unreachable()] = reports[3]['one key changed']?.steps ?? [];
  const problem: Problem = {
    code: 'E_SQL_CLOSED',
    host: '10.0.0.13',
    step: step.title,
    message: '10.0.0.13:9030 cannot be reached.',
    hint: 'Deploy again.',
  };
  const failed = report({
    outcome: 'failed',
    diagnoses,
    problems: [problem],
    steps: [{ ...step, outcome: 'failed' }],
  });
  expect(renderRunSummaryScreen(failed, 'never')).toMatch(
    /\n✗ .*9030 cannot be reached.*\n✗ Docker cannot be used/s,
  );
});
