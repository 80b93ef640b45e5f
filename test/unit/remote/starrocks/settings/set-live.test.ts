import { afterEach, beforeEach, expect, test } from 'vitest';
import { applyLiveSettings } from '#deploy/remote/starrocks/settings/live-settings.ts';
import { problemOf } from '../../../problem-of.ts';
import { type Answer, type FakeFe, fakeFe } from '../fake-fe.ts';
import { transcript } from '../transcript.ts';

let fe: FakeFe;
let values: Record<string, string>;
/** What the next ADMIN SET are answered, before the FE does as it is told. */
let troubles: Answer[];

beforeEach(async () => {
  values = { qe_slow_log_ms: '5000', audit_log_modules: '[slow_query, query]' };
  troubles = [];
  fe = await fakeFe(sql => {
    if (sql === 'SHOW BACKENDS') return transcript('3.3/show-backends.tsv');
    if (sql === 'SHOW COMPUTE NODES') return [];
    if (sql.startsWith('SELECT NAME'))
      return Object.entries(values).map(([NAME, VALUE]) => ({ NAME, VALUE }));
    const shown = /^ADMIN SHOW FRONTEND CONFIG LIKE "(\w+)"$/.exec(sql)?.[1];
    if (shown !== undefined) return [{ Key: shown, Value: values[shown] ?? '' }];
    const answer = troubles.shift();
    if (answer !== undefined) return answer;
    const ofBe = /SET VALUE = "(.*)" WHERE NAME = "(\w+)" AND BE_ID = \d+$/.exec(sql);
    if (ofBe !== null) values[ofBe[2] ?? ''] = ofBe[1] ?? '';
    if (ofBe !== null) return 'ok';
    const [, name = '', value = ''] =
      /^ADMIN SET FRONTEND CONFIG \("(\w+)" = "(.*)"\)$/.exec(sql) ?? [];
    values[name] = value.includes(',') ? `[${value.replaceAll(',', ', ')}]` : value;
    return 'ok';
  });
});
afterEach(() => fe.close());

const ofFe = { service: 'starrocks-fe', node: { host: '10.0.0.1', port: 9010 } } as const;
const ofBe = { service: 'starrocks-be', node: { host: '10.88.0.11', port: 9050 } } as const;
const set = (settings: Readonly<Record<string, string>>, of: typeof ofFe | typeof ofBe = ofFe) =>
  applyLiveSettings(
    { connect: fe.connect, user: 'root', password: null, timeoutMs: 2000 },
    { kind: 'setSettings', ...of, settings, expected_digest: 'old', digest: 'new' },
    { limitMs: 5000, pauseMs: 1 },
  );
const sent = () => fe.statements.filter(sql => sql.startsWith('ADMIN SET'));

test('only the settings that differ are set on an FE, and their values are read back', async () => {
  await set({ qe_slow_log_ms: '3000', audit_log_modules: 'slow_query,query' });
  expect(sent()).toEqual(['ADMIN SET FRONTEND CONFIG ("qe_slow_log_ms" = "3000")']);
  await set({ audit_log_modules: 'query,connection' });
  expect(values['audit_log_modules']).toBe('[query, connection]');
});

test("a BE's settings are updated in be_configs by its BE id", async () => {
  values = { tablet_max_versions: '1000', json_flat_null_factor: '0.3' };
  await set({ tablet_max_versions: '900', json_flat_null_factor: '0.30' }, ofBe);
  const id = transcript('3.3/show-backends.tsv').find(row => row['IP'] === '10.88.0.11')?.[
    'BackendId'
  ];
  expect(fe.statements.filter(sql => sql.startsWith('UPDATE'))).toEqual([
    `UPDATE information_schema.be_configs SET VALUE = "900" WHERE NAME = "tablet_max_versions" AND BE_ID = ${id}`,
  ]);
});

test('an invalid value fails with a hint to choose another value, not to restart', async () => {
  troubles = [{ error: "Failed to set config 'qe_slow_log_ms'. err: For input string" }];
  expect(await problemOf(set({ qe_slow_log_ms: '3000' }))).toMatchObject({
    code: 'E_SETTING_VALUE',
    host: '10.0.0.1',
    message: expect.stringContaining('For input string'),
    hint: expect.stringContaining('another value'),
  });
});

test('a setting that this patch release does not take live needs a restart', async () => {
  troubles = [{ error: "Config 'qe_slow_log_ms' does not exist or is not mutable" }];
  const { code, hint } = await problemOf(set({ qe_slow_log_ms: '3000' }));
  expect([code, hint]).toEqual(['E_SETTING', 'Deploy again: the node restarts then.']);
});

test('setting a value fails if StarRocks answers OK but keeps the old value', async () => {
  troubles = ['ok'];
  const { code, message } = await problemOf(set({ qe_slow_log_ms: '3000' }));
  expect([code, message]).toEqual([
    'E_SETTING',
    'starrocks-fe on 10.0.0.1 does not take qe_slow_log_ms = 3000 while it runs: it still has 5000.',
  ]);
});

test('setting a value succeeds although another FE is down, and is retried during an election', async () => {
  troubles = [
    { error: 'set config failed: set config for fe[10.0.0.3] failed: connect timed out' },
  ];
  fe.answer = (answer => sql => {
    if (sql.startsWith('ADMIN SET')) values['qe_slow_log_ms'] = '3000';
    return answer(sql);
  })(fe.answer);
  await set({ qe_slow_log_ms: '3000' });
  values['qe_slow_log_ms'] = '5000';
  troubles = ['cut', { error: 'Unknown error: no leader' }];
  await set({ qe_slow_log_ms: '3000' });
  expect(values['qe_slow_log_ms']).toBe('3000');
});
