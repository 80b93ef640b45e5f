import { expect, it } from 'vitest';
import { side } from '../../planner/review/sides.ts';

const compiledWith = (entry: string) =>
  side(`cluster: shop
starrocks: { version: 4.1.8 }
master_host: 10.0.0.1
hosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]
accept_warnings: [${entry}]
`).json;

it.each(['few-replicas/scratch.try', 'few-replicas/scratch.*', 'few-replicas/*.tmp_*'])(
  'accept_warnings takes %s',
  entry => expect(compiledWith(entry).accept_warnings).toEqual([entry]),
);

it.each(['few-replicas/scratch', 'routine-load-paused/shop.*'])(
  'accept_warnings refuses %s',
  entry => expect(() => compiledWith(entry)).toThrow(),
);
