import { asks, type CatalogRule, changes, NAME, plain, TEXT, table } from './catalog-rule.ts';
import type { ClusterState } from './cluster-state.ts';
import { onSystem } from './privileges.ts';
import { analyzing } from './sql-error.ts';

/** Some of the 385 global variables, with their values in a new cluster. They change nothing that the stand-in does. */
const NEW: Readonly<Record<string, string>> = {
  ...{ activate_all_roles_on_login: 'false', enable_adaptive_sink_dop: 'true', enable_profile: 'false' },
  ...{ query_timeout: '300', sql_mode: 'ONLY_FULL_GROUP_BY', time_zone: 'Etc/UTC' },
};

/** Where Default_value says something else. */
const DEFAULTS: Readonly<Record<string, string>> = { enable_adaptive_sink_dop: 'false', sql_mode: '32' };

const valuesOf = ({ variables }: ClusterState): [string, string][] => Object.entries({ ...NEW, ...variables });

export const VARIABLE_RULES: readonly CatalogRule[] = [
  ['SHOW GLOBAL VARIABLES', () => asks(onSystem(), state => table('Variable_name Value', valuesOf(state)))],
  [
    'SHOW VERBOSE VARIABLES',
    () =>
      asks(onSystem(), state =>
        table(
          'Variable_name Value Default_value Is_changed',
          valuesOf(state).map(([name, value]) => {
            const byDefault = DEFAULTS[name] ?? NEW[name] ?? '';
            return [name, value, byDefault, value === (name === 'sql_mode' ? NEW[name] : byDefault) ? '0' : '1'];
          }),
        ),
      ),
  ],
  [
    `SET GLOBAL (${NAME}) ?= ?(${TEXT}|\\w+)`,
    ([name, value]) =>
      changes(onSystem('OPERATE'), state => {
        if (!(plain(name) in NEW)) throw analyzing(`Unknown system variable '${plain(name)}'`);
        return { ...state, variables: { ...state.variables, [plain(name)]: plain(value) } };
      }),
  ],
];
