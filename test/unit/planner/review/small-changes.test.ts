import { describe, expect, it } from 'vitest';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { sides, three, yaml } from './sides.ts';

const reviewOf = (before: string, after: string) =>
  reviewChange(sides(yaml(three, before), yaml(three, after)));

describe('a change of default_replication_num', () => {
  it('restarts no FE, and its env file is in place before the container counts as changed', () => {
    const { headline, waves } = reviewOf('', 'default_replication_num: 2\n');
    expect(headline).toMatch(
      /^sets default_replication_num 3 → 2 live on 3 FEs; .*restarts no node$/,
    );
    const step = waves.flatMap(({ steps }) => steps).find(({ action }) => action === 'set');
    expect(step?.operations).toMatchObject([
      { kind: 'announce' },
      {
        statement: {
          settings: { default_replication_num: '2' },
          rollback_values: { default_replication_num: '3' },
        },
      },
      { kind: 'refresh', only_paths: ['starrocks-fe.env'] },
      { kind: 'settle' },
    ]);
  });

  it('goes live together with a line of fe_conf', () => {
    const { headline } = reviewOf(
      '',
      'default_replication_num: 2\ndefaults: { fe_conf: { qe_slow_log_ms: 1 } }\n',
    );
    expect(headline).toMatch(
      /^sets qe_slow_log_ms = 1, default_replication_num 3 → 2 live .*restarts no node$/,
    );
  });

  it('comes with the restart that another variable of the same file needs', () => {
    const heap = (size: string) =>
      `defaults: { resources: { fe_heap: ${size} }, be: { mem_limit: 8G } }\n`;
    expect(reviewOf(heap('4G'), `${heap('8G')}default_replication_num: 2\n`).headline).toContain(
      'restarts 3 FEs (default_replication_num 3 → 2, heap 4G → 8G)',
    );
  });
});

it("the headline has the values of a small change of a machine's FE and BE", () => {
  const sized = (heap: string, limit: string) =>
    yaml([
      ...three.slice(0, 2),
      `{ address: ${three[2]}, resources: { fe_heap: ${heap} }, be: { mem_limit: ${limit} } }`,
    ]);
  expect(reviewChange(sides(sized('4G', '70%'), sized('8G', '12G'))).headline).toBe(
    'restarts 1 FE and 1 BE (heap 4G → 8G, mem_limit 70% → 12G)',
  );
});

it('the headline names a change once, although the nodes have different sets of changes', () => {
  const hosts = [
    ...three.slice(0, 2),
    `{ address: ${three[2]}, be_conf: { brpc_num_threads: 32 } }`,
  ];
  const after = yaml(hosts, 'defaults: { be_conf: { be_service_threads: 96 } }\n');
  expect(reviewChange(sides(yaml(three), after)).headline).toBe(
    'restarts 3 BEs (be_service_threads = 96, brpc_num_threads = 32)',
  );
});
