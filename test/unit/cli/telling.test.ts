import { expect, it } from 'vitest';
import { type ProgressEvent, renderProgressLines } from '#deploy/report/progress.ts';
import { trackProgress } from '#deploy/run/waits/track-progress.ts';

/** What stands on the screen after each event. */
function screen() {
  const events = new Map<string, ProgressEvent>();
  const nothing = () => undefined;
  const show = (event: ProgressEvent) => events.set(event.host, event);
  const doing = trackProgress({
    show,
    tick: nothing,
    print: nothing,
    hide: () => nothing,
    done: nothing,
  });
  const lines = () =>
    renderProgressLines([...events.values()], {
      size: () => ({ columns: 80, rows: 24 }),
      now: () => performance.now(),
      colour: 'never',
    });
  return { doing, tasks: () => lines().map(line => line.replace(/ \S+$/, '')) };
}

it('the live progress view removes the line of a finished activity', () => {
  const { doing, tasks } = screen();
  doing({ host: null, service: null, activity: 'observing' });
  expect(tasks()).toEqual(['cluster: observing']);
  doing({ host: null, service: null, activity: null });
  doing({ host: 'a', service: 'starrocks-be', activity: 'restart starrocks-be on a' });
  doing({ host: 'b', service: 'starrocks-be', activity: 'restart starrocks-be on b' });
  doing({ host: 'a', service: 'starrocks-be', activity: null });
  expect(tasks()).toEqual(['restart starrocks-be on b']);
  doing({ host: 'b', service: 'starrocks-be', activity: null });
  for (const host of ['a', 'b'])
    doing({ host, service: null, activity: 'waiting until both are alive' });
  expect(tasks()).toEqual(['a: waiting until both are alive', 'b: waiting until both are alive']);
  doing({ host: 'c', service: null, activity: 'waiting until c has joined' });
  expect(tasks()).toEqual(['waiting until c has joined']);
  doing({ host: null, service: null, activity: null });
  expect(tasks()).toEqual([]);
});
