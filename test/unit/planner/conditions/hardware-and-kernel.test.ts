import { expect, it } from 'vitest';
import { evaluateCondition } from '#deploy/planner/conditions/condition.ts';
import { HAS_AVX2 } from '#deploy/planner/conditions/hardware-and-kernel.ts';
import { cluster, emptyMachine } from '../plan/worlds.ts';

it.each([
  ['starrocks/be-ubuntu:4.1.8', 'E_NO_AVX2'],
  [`mirror:5000/starrocks/be-ubuntu:4.1.8@sha256:${'a'.repeat(64)}`, 'E_NO_AVX2'],
  ['mirror:5000/starrocks/be-ubuntu:4.1.8-no-avx2', null],
  ['registry/be:4.1.8', null],
])('on a processor without AVX2, the image %s gets the refusal %s', (image, code) => {
  const desired = cluster([{}]);
  const results = desired.hosts.map(host =>
    evaluateCondition(HAS_AVX2, {
      host: { ...host, be: host.be.map(service => ({ ...service, image })) },
      machine: emptyMachine(),
      fleet: { desired, machines: new Map() },
      probeAnswer: { machineFacts: { avx2: 'no' }, connectResultsByTarget: {} },
    }),
  );
  expect(results).toMatchObject([{ code }]);
});
