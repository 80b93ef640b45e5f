import { beforeAll, describe, expect, it } from 'vitest';
import { textWidth } from '#compiler/base/text-columns.ts';
import { indexOfAddress } from '#deploy/report/addresses.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import {
  confirmationQuestion,
  renderRunSummaryScreen,
  withoutWarningsOfPlan,
} from '#deploy/report/run-screen.ts';
import { wrapText } from '#deploy/report/terminal-text.ts';
import { EVERYDAY_SITUATIONS, type Exchange, type Situation } from './everyday.ts';

const played = new Map<Situation, readonly Exchange[]>();

beforeAll(async () => {
  for (const situation of EVERYDAY_SITUATIONS) played.set(situation, await situation.play());
});

const exchangesOf = (situation: Situation): readonly Exchange[] => played.get(situation) ?? [];

const planScreen = ({ plan }: Exchange): string =>
  plan === null
    ? ''
    : `${renderRunSummaryScreen(plan, 'never')}${wrapText(confirmationQuestion(plan), 0).join('\n')} [y/N] y\n`;

const resultScreen = ({ plan, result }: Exchange): string =>
  renderRunSummaryScreen(withoutWarningsOfPlan(result.report, plan), 'never');

const terminal = (exchange: Exchange): string =>
  `$ ${exchange.typed}\n${planScreen(exchange)}${resultScreen(exchange)}`;

const piped = ({ result }: Exchange): string =>
  `${result.progress}${renderRunAsPlainText(result.report, 'never')}`;

const warningCount = (screen: string): number => screen.match(/^! /gm)?.length ?? 0;

/** Returns the sentences of a text that are long enough for a reader to notice that they come twice. */
const sentencesOf = (text: string): string[] =>
  text
    // Rows of the table of machines are alike.
    .replace(/^10\.0\.0\.\d+ .*\n/gm, '')
    .replace(/\n +/g, ' ')
    .split(/[.:] |\.?\n/)
    .map(sentence => sentence.replace(/^[!✗·] /, '').trim())
    .filter(sentence => sentence.split(' ').length >= 6);

const repeated = (all: readonly string[]): string[] =>
  all.filter((one, at) => all.indexOf(one) !== at);

const namesAddressTwice = (line: string): boolean =>
  (line.match(/10\.0\.0\.\d+/g) ?? []).some(
    address => indexOfAddress(line.slice(indexOfAddress(line, address) + 1), address) >= 0,
  );

it('the screens of everyday situations read as the snapshot has them', async () => {
  const page = EVERYDAY_SITUATIONS.map(
    situation =>
      `${`── ${situation.title} `.padEnd(80, '─')}\n\n${exchangesOf(situation).map(terminal).join('\n')}`,
  );
  await expect(page.join('\n')).toMatchFileSnapshot('__snapshots__/everyday-screens.txt');
});

describe.each(EVERYDAY_SITUATIONS)('$title', situation => {
  it('fits into 80 columns, and says no sentence twice', () => {
    for (const exchange of exchangesOf(situation)) {
      expect(Math.max(...terminal(exchange).split('\n').map(textWidth))).toBeLessThanOrEqual(80);
      expect(repeated(sentencesOf(terminal(exchange)))).toEqual([]);
    }
  });

  it('has no line of progress, no step, no problem and no host that repeats its address', () => {
    for (const exchange of exchangesOf(situation)) {
      const lines = piped(exchange).split('\n');
      // A row of StarRocks has the address in its name too.
      expect(lines.filter(line => !line.startsWith('|') && namesAddressTwice(line))).toEqual([]);
    }
  });

  it('shows no internal name and no Java exception', () => {
    const internal =
      /(: |, |\d |\. )(found|wake|conclude|reopen|note|track|hold|readmit|remember)(,|$)|java\./m;
    for (const exchange of exchangesOf(situation))
      for (const text of [terminal(exchange), piped(exchange)]) expect(text).not.toMatch(internal);
  });
});

describe.each(EVERYDAY_SITUATIONS.filter(({ isRoutineChange }) => isRoutineChange))(
  '$title',
  situation => {
    it('has at most two warnings before the question, and none after the run', () => {
      const change = exchangesOf(situation).at(-1);
      if (change?.plan == null) throw new Error('Nobody was asked.');
      expect(warningCount(planScreen(change))).toBeLessThanOrEqual(2);
      expect(change.result.report.outcome).toBe('changed');
      expect(warningCount(resultScreen(change))).toBe(0);
    });
  },
);

it.each(['A machine in maintenance', 'A new BE', 'A machine leaves'])(
  'status reports no fault for a state that cluster.yaml asks for: %s',
  title => {
    const [status] = EVERYDAY_SITUATIONS.filter(one => one.title === title).flatMap(exchangesOf);
    const screen = status === undefined ? '' : terminal(status);
    expect(new Set(screen.match(/^[!✗·]/gm))).toEqual(new Set(['·']));
    expect(screen).not.toMatch(/health\scheck/);
  },
);

it('the log of an upgrade says before each node how far the rollout has come', () => {
  const logs = EVERYDAY_SITUATIONS.flatMap(exchangesOf).map(({ result }) => result.progress);
  const upgrade = logs.find(log => log.includes('upgrade starrocks-fe')) ?? '';
  expect(upgrade.match(/^(rollout: .*|upgrade(?= starrocks-))/gm)).toEqual(
    [1, 2, 3, 4, 5, 6].flatMap(position => [`rollout: node ${position} of 6`, 'upgrade']),
  );
});
