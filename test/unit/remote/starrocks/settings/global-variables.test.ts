import { expect, test } from 'vitest';
import type { SqlConnection } from '#deploy/remote/starrocks/session/client.ts';
import { SqlFailure } from '#deploy/remote/starrocks/session/sql-failure.ts';
import {
  readGlobalVariables,
  setGlobalVariables,
} from '#deploy/remote/starrocks/settings/global-variables.ts';
import { problemOf } from '../../../problem-of.ts';

const DEFAULTS: Readonly<Record<string, string>> = {
  query_timeout: '300',
  time_zone: 'Etc/UTC',
  enable_adaptive_sink_dop: 'false',
  follower_query_forward_mode: '',
};

/** A new cluster. It refuses the time zone `utc`, and shows `+8:00` with two digits. */
function cluster(): { readonly sql: SqlConnection; readonly values: Record<string, string> } {
  const values: Record<string, string> = { ...DEFAULTS, enable_adaptive_sink_dop: 'true' };
  const query = async (statement: string) => {
    const [, name, value] = /^SET GLOBAL `(\w+)` = (?:'(.*)'|DEFAULT)$/.exec(statement) ?? [];
    if (value === 'utc') throw new SqlFailure('refused', "Unknown or incorrect time zone: 'utc'.");
    if (name === 'follower_query_forward_mode' && !value)
      throw new SqlFailure('refused', 'Unsupported follower query forward mode: ,');
    if (name !== undefined) values[name] = value?.replace('+8', '+08') ?? DEFAULTS[name] ?? '';
    return Object.entries(values).map(([Variable_name, Value]) => ({
      Variable_name,
      Value,
      Default_value: DEFAULTS[Variable_name] ?? '',
    }));
  };
  return { sql: { query, close: () => undefined }, values };
}

test.each([
  [
    { time_zone: 'utc' },
    "refuses time_zone = utc: Unknown or incorrect time zone: 'utc'.",
    'Write another value',
  ],
  [{ time_zone: '+8:00' }, 'shows time_zone = +8:00 as +08:00', 'Write `time_zone: "+08:00"`'],
  [{ timezone: 'UTC' }, 'shows no variable timezone', 'Did you mean `time_zone`?'],
])(
  'the invalid setting %o fails with a hint, and leaves all global variables unchanged',
  async (wrong, message, hint) => {
    const { sql, values } = cluster();
    const problem = await problemOf(
      setGlobalVariables(sql, {
        kind: 'setVariables',
        valuesByName: { query_timeout: '600', ...wrong },
      }),
    );
    expect(problem).toMatchObject({
      code: 'E_VARIABLE',
      message: expect.stringContaining(message),
      hint: expect.stringContaining(hint),
    });
    expect(values).toEqual(cluster().values);
  },
);

test('a variable is reset to its value in a new cluster, even if StarRocks shows another default', async () => {
  const { sql, values } = cluster();
  await setGlobalVariables(sql, {
    kind: 'setVariables',
    valuesByName: { enable_adaptive_sink_dop: 'false', query_timeout: '600' },
  });
  expect((await readGlobalVariables(sql)).get('enable_adaptive_sink_dop')).toEqual({
    value: 'false',
    isDefault: false,
  });
  await setGlobalVariables(sql, {
    kind: 'setVariables',
    valuesByName: { enable_adaptive_sink_dop: null, query_timeout: null },
  });
  expect(values).toEqual(cluster().values);
});

test('a variable whose empty default StarRocks refuses is reset, also after a failure, and then counts as the default', async () => {
  const { sql, values } = cluster();
  const set = (follower_query_forward_mode: string | null, more = {}) =>
    setGlobalVariables(sql, {
      kind: 'setVariables',
      valuesByName: { follower_query_forward_mode, ...more },
    });
  expect((await problemOf(set('leader', { time_zone: 'utc' }))).code).toBe('E_VARIABLE');
  expect(values['follower_query_forward_mode']).toBe('DEFAULT');
  await set('leader');
  await set(null);
  expect((await readGlobalVariables(sql)).get('follower_query_forward_mode')).toEqual({
    value: 'DEFAULT',
    isDefault: true,
  });
});
