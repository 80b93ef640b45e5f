import { Transform } from 'node:stream';
import { expect, it } from 'vitest';
import type { Passage } from '../sandbox/ssh-server.ts';
import { problemsOf, titlesOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';

const DELAYS_MS = [20, 180, 40, 250, 10, 90];

/** Each piece of data arrives late, and none as late as the one before. */
function late(): Passage {
  let piece = 0;
  const way = () =>
    new Transform({
      transform: (chunk, _encoding, done) => {
        piece += 1;
        setTimeout(done, DELAYS_MS[piece % DELAYS_MS.length], null, chunk);
      },
    });
  return { up: way(), down: way() };
}

const cluster = await clusterInSandbox({ tap: () => ({ exec: late, forward: late }) });

it('a cluster behind a link with varying latency is created and changed as usual, and no client fails', async () => {
  cluster.declare();
  await cluster.deploy();
  const be_conf = { load_process_max_memory_limit_percent: '21' };
  cluster.declare({ host: (_host, index) => (index === 1 ? { be_conf } : {}) });
  const report = await cluster.deploy();
  expect([report.outcome, problemsOf(report), report.interruption?.failed]).toEqual([
    'changed',
    [],
    {},
  ]);
  expect(titlesOf(report)).toContain(`restart starrocks-be on ${cluster.host(1).address}`);
});

epilogue(() => cluster);
