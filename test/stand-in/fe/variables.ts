import { normalizeSqlMode } from '#compiler/releases/variable-kinds.ts';
import { adaptsSinksByDefault, blamesTypeOfVariable } from '../releases.ts';
import {
  asks,
  type CatalogRule,
  changes,
  NAME,
  plain,
  type Sender,
  TEXT,
  table,
} from './catalog-rule.ts';
import { onSystem } from './privileges.ts';
import { analyzing, SqlError } from './sql-error.ts';

/** Some of the 385 global variables, with their values in a new cluster. Only sql_select_limit has an effect. */
const NEW: Readonly<Record<string, string>> = {
  activate_all_roles_on_login: 'false',
  enable_adaptive_sink_dop: 'true',
  enable_profile: 'false',
  enable_rewrite_simple_agg_to_meta_scan: 'true',
  exec_mem_limit: '2147483648',
  follower_query_forward_mode: '',
  new_planner_optimize_timeout: '3000',
  query_timeout: '300',
  sql_mode: 'ONLY_FULL_GROUP_BY',
  sql_select_limit: '9223372036854775807',
  time_zone: 'Etc/UTC',
};

/** Where Default_value says something else. */
const otherDefaults = (release: string): Readonly<Record<string, string>> => ({
  enable_adaptive_sink_dop: String(adaptsSinksByDefault(release)),
  sql_mode: '32',
});

/** SHOW VARIABLES has these only in a session with enable_show_all_variables. */
const HIDDEN = ['exec_mem_limit', 'follower_query_forward_mode'];

const shownTo = (
  { variables = {} }: Sender,
  all: Readonly<Record<string, string>>,
): [string, string][] =>
  Object.entries(all).filter(
    ([name]) => !HIDDEN.includes(name) || variables['enable_show_all_variables'] === 'true',
  );

function defaultOf(name: string, release: string): string {
  const inNew = NEW[name];
  if (inNew === undefined) throw analyzing(`Unknown system variable '${name}'`);
  return name === 'sql_mode' ? inNew : (otherDefaults(release)[name] ?? inNew);
}

/** Returns a value as StarRocks shows it afterwards (SetStmtAnalyzer.java, VariableMgr.java). Throws SqlError. */
function asStored(name: string, value: string, release: string): string {
  if (/^(true|false)$/.test(defaultOf(name, release))) {
    if (/^(on|true|1|off|false|0)$/i.test(value)) return String(/^(on|true|1)$/i.test(value));
    throw blamesTypeOfVariable(release)
      ? new SqlError(`Incorrect argument type to variable '${name}'`, 1232, '42000')
      : new SqlError(`Variable '${name}' can't be set to the value of '${value}'`, 1231, '42000');
  }
  if (name === 'sql_mode') return normalizeSqlMode(value);
  if (name === 'time_zone') return zone(value);
  if (name === 'follower_query_forward_mode') return forwardMode(value);
  if (!/^-?\d+$/.test(value)) throw analyzing(`${name} is not a number`);
  const least = name === 'sql_select_limit' ? 0 : 1;
  if (Number(value) < least) throw analyzing(`${name} must be equal or greater than ${least}`);
  return value;
}

function forwardMode(value: string): string {
  if (/^(default|follower|leader)$/i.test(value)) return value;
  throw analyzing(
    `Unsupported follower query forward mode: ${value}, supported list is DEFAULT,FOLLOWER,LEADER`,
  );
}

function zone(value: string): string {
  const [, sign, hours, minutes] = /^([+-]?)(\d{1,2}):(\d\d)$/.exec(value) ?? [];
  if (hours !== undefined) return `${sign || '+'}${hours.padStart(2, '0')}:${minutes}`;
  if (['UTC', 'Etc/UTC', 'CST', ...Intl.supportedValuesOf('timeZone')].includes(value))
    return value;
  const { message } = analyzing(`Unknown or incorrect time zone: '${value}'`);
  throw new SqlError(message, 1298, 'HY000');
}

export const VARIABLE_RULES: readonly CatalogRule[] = [
  [
    'SHOW GLOBAL VARIABLES',
    () =>
      asks(onSystem(), (state, by) =>
        table('Variable_name Value', shownTo(by, { ...NEW, ...state.variables })),
      ),
  ],
  [
    'SHOW VERBOSE VARIABLES',
    (_words, release) =>
      asks(onSystem(), (_, by) =>
        table(
          'Variable_name Value Default_value Is_changed',
          shownTo(by, NEW).map(([name, inNew]) => {
            const value = by.variables?.[name] ?? inNew;
            const byDefault = otherDefaults(release)[name] ?? NEW[name] ?? '';
            return [
              name,
              value,
              byDefault,
              value === (name === 'sql_mode' ? NEW[name] : byDefault) ? '0' : '1',
            ];
          }),
        ),
      ),
  ],
  [
    `SET GLOBAL (${NAME}) ?= ?(${TEXT}|\\w+)`,
    ([name, value], release) =>
      changes(onSystem('OPERATE'), state => {
        const written = /^default$/i.test(value ?? '')
          ? defaultOf(plain(name), release)
          : plain(value);
        const stored = asStored(plain(name), written, release);
        return { ...state, variables: { ...state.variables, [plain(name)]: stored } };
      }),
  ],
];
