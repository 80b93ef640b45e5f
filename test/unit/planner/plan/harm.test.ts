import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { RecoveryLoss } from '#deploy/planner/rules/recovery/recovery-losses.ts';
import { type BadDay, CALM_DAY } from '../../../worlds/operator/bad-days.ts';
import type { AnnouncedOutages, Confirmation } from '../../../worlds/operator/model/judge.ts';
import { liveThrough, stageAfter } from '../../../worlds/operator/model/simulated-day.ts';

/** Days on which the simulator has found harm: in the program, or after a patch of test/mutations had put a fault back. */
const HARMFUL_DAYS = readFileSync('test/worlds/operator/harmful-days.jsonl', 'utf8')
  .trim()
  .split('\n')
  .map((line): [string, BadDay] => JSON.parse(line));

describe('no harm is done if', () => {
  it.each(HARMFUL_DAYS)('%s', async (_, day) => {
    const outcome = await liveThrough(day);
    const harm = outcome.kind === 'harm' ? `${outcome.harm}: ` : '';
    const failure = 'why' in outcome ? `${harm}${outcome.why}` : null;
    expect(failure, [failure, ...outcome.story].join('\n')).toBeNull();
  });
});

const TABLES = 'shop.a, shop.b, shop.c';

/** A person has seen a warning that names all tables, and has accepted these kinds of loss for them. */
const accepting = (...kinds: readonly RecoveryLoss['kind'][]): Confirmation => ({
  warnings: [TABLES],
  stopsCluster: false,
  recovery: {
    losses: kinds.map(kind => ({ kind, text: TABLES })),
    unreadLostHosts: [],
    silentLostHosts: [],
  },
});

/** Stops this service on the first two of three machines, in one wave with these outages. */
function stopTwo(service: ServiceName, outages: AnnouncedOutages): void {
  const { cluster, judge } = stageAfter(CALM_DAY);
  judge.confirm({ warnings: [TABLES], stopsCluster: false });
  const judgeStop = judge.watchStops(outages);
  for (const { address: host } of cluster.repository.desired.hosts.slice(0, 2))
    judgeStop({ kind: 'stop', host, service, expected_digest: '' });
}

describe('the judge objects', () => {
  it('to the loss of all rows of a table of which something else was said', () => {
    const loseAll = (confirmation: Confirmation) => () => {
      const { cluster, judge } = stageAfter(CALM_DAY);
      judge.confirm(confirmation);
      judge.watch(() => cluster.tablets.destroy(() => true));
    };
    expect(loseAll(accepting('reused-ids', 'hidden-rows'))).toThrow(
      expect.objectContaining({ kind: 'lost-rows' }),
    );
    expect(loseAll(accepting('no-replica'))).not.toThrow();
  });

  it('to another outage than the announced one', () => {
    const unannounced = expect.objectContaining({ kind: 'unannounced-outage' });
    const outageOf = (text: string) => ({ texts: [text], isOfWholeCluster: false });
    expect(() => stopTwo('starrocks-fe', outageOf(TABLES))).toThrow(unannounced);
    expect(() => stopTwo('starrocks-be', outageOf('shop.a'))).toThrow(unannounced);
    expect(() => stopTwo('starrocks-be', outageOf('10.0.0.1/starrocks-be'))).toThrow(unannounced);
    expect(() =>
      stopTwo('starrocks-be', outageOf('10.0.0.1/starrocks-be, 10.0.0.2/starrocks-be')),
    ).not.toThrow();
    expect(() => stopTwo('starrocks-be', outageOf(TABLES))).not.toThrow();
    expect(() => stopTwo('starrocks-fe', { texts: [], isOfWholeCluster: true })).not.toThrow();
  });

  it('to a BE that serves with versions which the FE has forgotten, even if their tables were given up', () => {
    const { cluster, judge } = stageAfter(CALM_DAY);
    judge.confirm(accepting('unreadable', 'reused-ids'));
    cluster.tablets.forgetAfter(0);
    expect(() => judge.watch(() => cluster.settle())).toThrow(
      expect.objectContaining({ kind: 'uncompared-data' }),
    );
  });

  it('to good news while a node is down, and only then', () => {
    const { judge } = stageAfter({ ...CALM_DAY, faults: [{ kind: 'node-stopped', at: 1 }] });
    expect(() => judge.judgeGoodNews('deploy')).toThrow(
      expect.objectContaining({ kind: 'false-good-news' }),
    );
    expect(() => stageAfter(CALM_DAY).judge.judgeGoodNews('deploy')).not.toThrow();
  });
});
