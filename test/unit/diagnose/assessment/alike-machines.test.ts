import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { knownValue, NOT_READ } from '#compiler/base/known-or-unknown.ts';
import { clientEffectsOf } from '#deploy/diagnose/assessment/client-effects.ts';
import {
  type AssessmentFacts,
  memberOfBackendRow,
  memberOfFrontendRow,
} from '#deploy/diagnose/assessment/members.ts';
import { failureJudge, impactIfMachineFails } from '#deploy/diagnose/assessment/next-failure.ts';
import { Quorum } from '#deploy/planner/world/nodes/quorum.ts';
import type { BackendRow, FrontendRow } from '#deploy/planner/world/nodes/status-rows.ts';

const IDS = ['1', '2', '3', '4', '5', '6', '7'];
const addressOf = (id: string): string => `10.0.0.${id}`;
const mostly = <T>(usual: T, ...others: T[]) =>
  fc.constantFrom(usual, usual, usual, usual, ...others);

const backend = fc.record({
  alive: mostly(true, false),
  tablet_num: mostly(5, 0, 50),
  system_decommissioned: mostly(false, true),
  fullDisks: mostly<'none' | 'all'>('none', 'all'),
});

const anyFacts = fc
  .record({
    backends: fc.array(backend, { minLength: IDS.length, maxLength: IDS.length }),
    replicas: fc.integer({ min: 1, max: 5 }),
    colocated: fc.subarray(IDS, { maxLength: 3 }),
    holdersOfUnhealthy: fc.option(fc.subarray(IDS, { maxLength: 2 })),
    unhealthy: mostly(0, 20),
  })
  .map(({ backends, replicas, colocated, holdersOfUnhealthy, unhealthy }): AssessmentFacts => {
    const leader = { host: '10.0.0.9', role: 'LEADER', alive: true } as FrontendRow;
    const table = { database: 'shop', fewest_replicas: replicas, most_replicas: replicas };
    const group = (ids: readonly string[]) => ({
      tables: ['shop.orders'],
      tablet_count: 1,
      is_internal: false,
      wanted_replicas: 3,
      complete_backend_ids: ids,
      flawed_backend_ids: [],
    });
    return {
      leader: 'shown',
      frontends: [memberOfFrontendRow(leader)],
      backends: backends.map(({ fullDisks, ...row }, at) => {
        const id = IDS[at] ?? '';
        const member = memberOfBackendRow({ ...row, id, host: addressOf(id) } as BackendRow);
        return { ...member, fullDisks };
      }),
      quorum: new Quorum('leader', [{ address: leader.host, node: null, vote: 'fit' }]),
      isOnObjectStorage: false,
      defaultReplicas: 3,
      write_rules: { quorum_by_table: {}, backend_ids_by_group: { parts: colocated } },
      tabletTotals: knownValue({ total: 99, unhealthy, unhealthy_internal: 0, inconsistent: 0 }),
      table_replication: knownValue([
        { ...table, table: 'orders', kind: 'whole', colocation_group: null },
        { ...table, table: 'parts', kind: 'whole', colocation_group: { name: 'parts' } },
      ]),
      replicas:
        holdersOfUnhealthy === null
          ? NOT_READ
          : knownValue({
              unhealthy: holdersOfUnhealthy.length === 0 ? [] : [group(holdersOfUnhealthy)],
              healthy: NOT_READ,
              versions_behind_by_table: {},
            }),
      unreadableTables: [],
      hasUnreadBlacklist: false,
      health: [],
      proxies: 'up',
    } as AssessmentFacts;
  });

it('machines that share the cost of their failure get the answer that each would get alone', async () => {
  const property = fc.property(anyFacts, facts => {
    const now = clientEffectsOf(facts);
    const addresses = IDS.map(addressOf);
    expect(addresses.map(failureJudge(facts, now))).toEqual(
      addresses.map(address => impactIfMachineFails(address, facts, now)),
    );
  });
  await fc.assert(property, { numRuns: 2000 });
});
