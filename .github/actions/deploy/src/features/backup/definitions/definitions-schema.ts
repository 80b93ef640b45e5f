import type { ValidateFunction } from 'ajv';
import { compileSchema } from '#compiler/schema/compile-schema.ts';
import type { ClusterDefinitions } from './definitions.ts';

type Fields = Readonly<Record<string, object>>;

const text = { type: 'string' };
const flag = { type: 'boolean' };
const none = { type: 'null' };
const list = (items: object) => ({ type: 'array', items });
const map = (values: object) => ({ type: 'object', additionalProperties: values });
const either = (...anyOf: object[]) => ({ anyOf });
const record = (required: Fields, optional: Fields = {}) => ({
  type: 'object',
  required: Object.keys(required),
  properties: { ...required, ...optional },
});

const names = list(text);
const properties = map(text);
const textOrNone = either(text, none);
const userName = { name: text, host: text, isDomain: flag };
const user = record(userName);
const table = { database: text, table: text };
const login = either({ enum: ['open', 'password'] }, record({ plugin: text, as: textOrNone }));
const on = record({ kind: text }, { database: text, name: text, takes: text, user });
const to = { oneOf: [record({ role: text }), { ...record({ user }), maxProperties: 1 }] };
const job = either(none, record({ clauses: text, properties, kafka: properties }));
const quota = record({
  database: text,
  kind: { enum: ['DATA', 'REPLICA'] },
  limit: { ...text, pattern: '^\\d+B?$' },
});

const REQUIRED = {
  accounts: record({
    roles: list(record({ name: text, comment: text, roles: names })),
    users: list(record({ ...userName, login, roles: names })),
    grants: list(record({ privilege: text, on, to, mayPassOn: flag })),
    otherRights: names,
  }),
  habits: list(record({ user, defaultRoles: either(names, none), properties })),
  groups: list(record({ name: text, properties, classifiers: list(map(names)) })),
  variables: properties,
  databases: names,
  tables: list(
    record({ ...table, replicas: { type: 'integer' }, colocation: textOrNone, expiry: properties }),
  ),
  views: list(record({ ...table, type: text, text })),
  loads: list(
    record(
      { ...table, name: text, state: text, progress: properties, job },
      { rowDelimiter: text },
    ),
  ),
  notKept: list(record({ what: text }, { database: text })),
  untold: list(record({ what: text, why: text }, { database: text })),
};

let validate: ValidateFunction<ClusterDefinitions> | undefined;

/** Whether a value has the shape of definitions.json. It may have more keys, as a later release may write them. */
export function isClusterDefinitions(value: unknown): value is ClusterDefinitions {
  validate ??= compileSchema<ClusterDefinitions>(
    record(REQUIRED, { quotas: list(quota), blacklist: names }),
  );
  return validate(value);
}
