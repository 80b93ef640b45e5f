import { describe, expect, it } from 'vitest';
import { SEED } from '../../../seed.ts';
import { checkWorlds } from '../../../worlds/check-worlds.ts';
import { judged } from '../../../worlds/judged.ts';

/** Of a million worlds, each situation is met a thousand times. Of so few, chance leaves some with one or two. */
const RUNS = 5000;

describe('the planner, on randomly generated clusters,', () => {
  it('does nothing unsafe, terminates, leaves unrelated nodes alone, and refuses no safe change', async () => {
    const { runs, counts, failure } = await checkWorlds(20261125, RUNS);
    expect(failure, failure?.what).toBeNull();
    expect(runs).toBe(RUNS);
    expect(Object.entries(counts).filter(([, count]) => count === 0)).toEqual([]);
  });

  it("breaks no safety rule on the clusters generated from this test run's seed", async () => {
    const { failure } = await checkWorlds(SEED, RUNS / 2);
    expect(failure, failure?.what).toBeNull();
  });

  it('readmits a BE that a killed run has left on the blacklist of an FE which somebody has dropped since', () => {
    const { complaint } = judged({
      hosts: [1, 1, 1, 1].map(be => ({ fe: 'follower', be, rack: 0 })),
      replication: 3,
      allow_outage: false,
      password: false,
      shared_data: false,
      release: 0,
      fresh: false,
      live: false,
      monitoring: null,
      edits: [{ kind: 'release', by: 1 }],
      before: [],
      killed: { operations: 26, reverted: false, torn: 0 },
      after: [{ kind: 'frontend-dropped', at: 0 }],
    });
    expect(complaint).toBeNull();
  });

  it('expects no BE registered at the old address after a BE changes address and loses its storage', () => {
    const { complaint } = judged({
      hosts: [1, 1, 1, 1].map(be => ({ fe: 'follower', be, rack: 0 })),
      replication: 3,
      allow_outage: false,
      password: false,
      release: 0,
      fresh: false,
      killed: null,
      live: false,
      edits: [{ kind: 'address-changed', at: 3 }],
      before: [{ kind: 'storage-replaced', at: 3 }],
      after: [],
      monitoring: null,
      shared_data: false,
    });
    expect(complaint).toBeNull();
  });

  it('may refuse a role change while a leaving FE runs on an unreachable machine', () => {
    const { complaint, searched } = judged({
      hosts: (['follower', 'follower', 'follower', null, 'follower'] as const).map(fe => ({
        fe,
        be: 1,
        rack: 0,
      })),
      replication: 3,
      allow_outage: false,
      password: false,
      release: 0,
      fresh: false,
      killed: null,
      live: false,
      edits: [
        { kind: 'role-changed', at: 0 },
        { kind: 'host-removed', at: 3 },
      ],
      before: [{ kind: 'unreachable', at: 4 }],
      after: [],
      monitoring: null,
      shared_data: false,
    });
    expect([complaint, searched]).toEqual([null, true]);
  });

  it('waits for no leader when one follower has a new address and another has lost its metadata', () => {
    const { complaint } = judged({
      hosts: (['follower', 'observer', 'follower', 'follower'] as const).map(fe => ({
        fe,
        be: 1,
        rack: 0,
      })),
      replication: 3,
      allow_outage: false,
      password: false,
      release: 0,
      fresh: false,
      killed: null,
      live: false,
      edits: [{ kind: 'address-changed', at: 11 }],
      before: [],
      after: [{ kind: 'partial-metadata', at: 0 }],
      monitoring: null,
      shared_data: false,
    });
    expect(complaint).toBeNull();
  });

  it('expects a BE to start after it has lost its storage while it ran, and was registered again', () => {
    const { complaint } = judged({
      hosts: [{ fe: 'follower', be: 2, rack: 0 }],
      replication: 2,
      allow_outage: true,
      password: false,
      release: 0,
      fresh: false,
      killed: null,
      live: false,
      edits: [{ kind: 'host-added', host: { fe: 'follower', be: 1, rack: 0 } }],
      before: [{ kind: 'storage-lost-unnoticed', at: 1 }],
      after: [{ kind: 'silent', at: 0 }],
      monitoring: null,
      shared_data: false,
    });
    expect(complaint).toBeNull();
  });

  it('may keep a compute node running while another one of three is down', () => {
    const { complaint } = judged({
      hosts: (['follower', 'follower', 'follower'] as const).map(fe => ({ fe, be: 1, rack: 0 })),
      replication: 3,
      allow_outage: false,
      password: false,
      release: 0,
      fresh: false,
      killed: null,
      live: false,
      edits: [{ kind: 'data-moved', at: 10 }],
      before: [],
      after: [{ kind: 'host-down', at: 0 }],
      monitoring: null,
      shared_data: true,
    });
    expect(complaint).toBeNull();
  });
});
