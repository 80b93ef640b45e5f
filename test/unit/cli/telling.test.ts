import { expect, it } from 'vitest';
import { type ProgressEvent, renderProgressLines } from '#deploy/report/progress.ts';
import { trackProgress } from '#deploy/run/track-progress.ts';

/** What stands on the screen after each event. */
function screen() {
  const events = new Map<string, ProgressEvent>();
  const nothing = () => undefined;
  const show = (event: ProgressEvent) => events.set(event.host, event);
  const doing = trackProgress({ show, tick: nothing, print: nothing, hide: () => nothing, done: nothing });
  const lines = () =>
    renderProgressLines([...events.values()], {
      size: () => ({ columns: 80, rows: 24 }),
      now: () => performance.now(),
      colour: 'never',
    });
  return { doing, names: () => lines().map(line => line.split(/\s+/)[0]) };
}

it('the live progress view removes the line of a finished activity', () => {
  const { doing, names } = screen();
  doing({ host: null, service: null, activity: 'observing' });
  expect(names()).toEqual(['cluster']);
  doing({ host: null, service: null, activity: null });
  doing({ host: 'a', service: 'starrocks-be', activity: 'restart starrocks-be on a' });
  doing({ host: 'b', service: 'starrocks-be', activity: 'restart starrocks-be on b' });
  doing({ host: 'a', service: 'starrocks-be', activity: null });
  expect(names()).toEqual(['b']);
  doing({ host: 'b', service: 'starrocks-be', activity: null });
  for (const host of ['a', 'b']) doing({ host, service: null, activity: 'waiting until both are alive' });
  expect(names()).toEqual(['a', 'b']);
  doing({ host: 'c', service: null, activity: 'waiting until c has joined' });
  expect(names()).toEqual(['c']);
  doing({ host: null, service: null, activity: null });
  expect(names()).toEqual([]);
});
