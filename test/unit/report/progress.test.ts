import { expect, test } from 'vitest';
import {
  createLiveProgressView,
  createLogProgressView,
  type ProgressScreen,
  renderProgressLines,
} from '#deploy/report/progress.ts';

/** A terminal that understands what the view sends: lines, cursor up, clear to the end. */
function terminal(columns = 60, rows = 24) {
  let clock = 0;
  const at = (ms: number) => {
    clock = ms;
  };
  let screen: string[] = [''];
  const write = (text: string) => {
    for (const part of text.replaceAll('\u001b', 'ESC').split(/(ESC\[\d+AESC\[J)/)) {
      const up = /^ESC\[(\d+)A/.exec(part);
      if (up !== null) screen = [...screen.slice(0, screen.length - 1 - Number(up[1])), ''];
      else {
        const [first = '', ...rest] = part.split('\n');
        screen = [...screen.slice(0, -1), (screen.at(-1) ?? '') + first, ...rest];
      }
    }
  };
  const options: ProgressScreen = {
    write,
    size: () => ({ columns, rows }),
    now: () => clock,
    colour: 'never',
  };
  return { options, lines: () => screen.slice(0, -1), at };
}

const event = (host: string, doing: string, since = 0, service: string | null = null) => ({
  host,
  service,
  activity: doing,
  startedAtMs: since,
});

test('the live progress has one line per host with its activity and elapsed time, redrawn in place', () => {
  const { options, lines, at } = terminal();
  const view = createLiveProgressView(options);
  view.show(event('10.0.0.1', 'uploading'));
  view.show(event('10.0.0.12', 'waiting for a heartbeat', 1000, 'starrocks-be'));
  at(61_000);
  view.tick();
  expect(lines()).toEqual([
    '10.0.0.1: uploading 1m 01s',
    '10.0.0.12: starrocks-be: waiting for a heartbeat 1m 00s',
  ]);
  view.show(event('10.0.0.1', ''));
  expect(lines()).toEqual(['10.0.0.12: starrocks-be: waiting for a heartbeat 1m 00s']);
});

test('a printed line stays above the live progress, and remains after the progress ends', () => {
  const { options, lines } = terminal();
  const view = createLiveProgressView(options);
  view.show(event('10.0.0.1', 'uploading'));
  view.print('wave 1: prepare');
  view.tick();
  expect(lines()).toEqual(['wave 1: prepare', '10.0.0.1: uploading 0.0s']);
  view.done();
  expect(lines()).toEqual(['wave 1: prepare']);
});

test('the live progress hides for a prompt, then returns below it with what happened meanwhile', () => {
  const { options, lines } = terminal();
  const view = createLiveProgressView(options);
  view.show(event('10.0.0.1', 'connecting'));
  const show = view.hide();
  options.write('Passphrase: ');
  view.tick();
  view.show(event('10.0.0.2', 'connecting'));
  view.print('cancelled');
  options.write('\n');
  expect(lines()).toEqual(['Passphrase: ']);
  show();
  view.tick();
  expect(lines()).toEqual([
    'Passphrase: ',
    'cancelled',
    '10.0.0.1: connecting 0.0s',
    '10.0.0.2: connecting 0.0s',
  ]);
});

test('the live progress is never wider or taller than the terminal', () => {
  const { options, lines } = terminal(40, 8);
  const view = createLiveProgressView(options);
  for (let at = 1; at <= 30; at++)
    view.show(event(`10.0.0.${at}`, `pulling 磁盘 ${'x'.repeat(100)}`, -at * 1000));
  expect(lines()).toHaveLength(6);
  expect(lines().at(-1)).toBe('… and 25 more');
  expect(lines()[0]).toMatch(/^10\.0\.0\.30: pulling 磁盘 x+… 30s$/);
  expect(Math.max(...lines().map(line => line.length))).toBeLessThanOrEqual(40);
});

test('the live progress escapes terminal control characters in text from a host', () => {
  const { options, lines } = terminal();
  createLiveProgressView(options).show(event('10.0.0.1', 'a\u001b[2Jb\nc'));
  expect(lines()).toEqual(['10.0.0.1: a\\x1b[2Jb\\nc 0.0s']);
});

test('progress in a log prints one line per event, prefixed with its host, and does not repeat a wait', () => {
  const { options, lines } = terminal();
  const view = createLogProgressView(options);
  view.show(event('10.0.0.1', 'uploading'));
  view.show(event('10.0.0.1', 'waiting', 0, 'starrocks-fe'));
  view.show(event('10.0.0.1', 'waiting', 0, 'starrocks-fe'));
  view.tick();
  view.show(event('10.0.0.1', ''));
  view.print('done');
  expect(lines()).toEqual(['10.0.0.1: uploading', '10.0.0.1: starrocks-fe: waiting', 'done']);
});

test('a line of progress names its host once, and a wait for several hosts is one line', () => {
  const wait = 'waiting until the leader shows 10.0.0.1/starrocks-be, 10.0.0.12/starrocks-be alive';
  const events = [
    { host: '10.0.0.2', service: null, activity: 'prepare 10.0.0.2' },
    { host: '10.0.0.3', service: 'starrocks-be', activity: 'waiting for 10.0.0.31' },
    { host: '10.0.0.1', service: 'starrocks-be', activity: wait },
    { host: '10.0.0.12', service: 'starrocks-be', activity: wait },
  ].map(event => ({ ...event, startedAtMs: 0 }));
  const expected = ['prepare 10.0.0.2', '10.0.0.3: starrocks-be: waiting for 10.0.0.31', wait];
  const logged: string[] = [];
  events.forEach(createLogProgressView({ write: text => logged.push(text.trimEnd()) }).show);
  expect(logged).toEqual(expected);
  const screen = {
    size: () => ({ columns: 200, rows: 24 }),
    now: () => 0,
    colour: 'never',
  } as const;
  expect(renderProgressLines(events, screen)).toEqual(expected.map(line => `${line} 0.0s`));
});
