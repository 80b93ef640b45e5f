import { expect, it } from 'vitest';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { sides, yaml } from './sides.ts';

it.each([
  ['without labels, one BE at a time', (): string => '', [1, 1, 1, 1, 1, 1]],
  [
    'with racks, the BEs of a rack together',
    (at: number) => `, labels: { location: "rack:r${at % 3}" }`,
    [1, 2, 2, 1],
  ],
])('the review of a change with max_unavailable shows, %s', (_, labelOf, widths) => {
  const hosts = [0, 1, 2, 3, 4, 5].map(
    at => `{ address: 192.168.1.1${at}${at < 3 ? '' : ', fe: none'}${labelOf(at)} }`,
  );
  const base = yaml(hosts, 'max_unavailable: 2\n');
  const { waves, problems } = reviewChange(
    sides(base, `${base}defaults: { be_conf: { be_service_threads: 128 } }\n`),
  );
  const restarts = waves.map(
    ({ steps }) => steps.filter(({ action }) => action === 'restart').length,
  );
  expect([restarts.filter(count => count > 0), problems]).toEqual([widths, []]);
});
