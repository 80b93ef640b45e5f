import { describe, expect, it } from 'vitest';
import { isMap, isScalar, isSeq, parseDocument } from 'yaml';
import { formatClusterYamlWithoutVerifying } from '#compiler/forms/format.ts';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import { resolveSchemaRef, type SchemaNode, schemaTypes } from '#compiler/schema/keys.ts';
import { everyKey, shared } from './every-key.ts';
import { meaningOf } from './reading.ts';
import { underlined } from './underlined.ts';

type Forms = (value: string) => readonly string[];

const whole: Forms = value => [
  `"${value}"`,
  `${value}.0`,
  `"+${value}"`,
  `"${value};"`,
  `'${value},'`,
];

/** Other forms of a value, by the kind of its key: each means the same, wherever such a key stands. */
const formsOf: Readonly<Record<string, Forms>> = {
  boolean: value =>
    value === 'true'
      ? ['yes', 'On', '1', '"True"', 'enabled', 'y;']
      : ['no', 'Off', '0', '"FALSE"', 'disabled', 'n'],
  integer: value => (value === '-1' ? ['"-1"', 'unlimited', 'infinity'] : whole(value)),
  number: value => [`"${value}"`, `" ${value} "`, `${value};`],
  seconds: value => [...whole(value), `${value}s`, `"${value} seconds"`, `${value}000ms`],
  enum: value => [value.toUpperCase(), `"${value} "`, `${value};`, value.toLowerCase()],
  // `8g` is a clean form of its own, and stays.
  size: value => [`${value}B`, `${value}iB`, `"${value.replace(/(\D)/, ' $1B')}"`, `${value}i`],
  period: value => [`"${value.replace('d', ' days')}"`, `${value};`, value.toUpperCase()],
  path: value => [`"${value} "`, `file://${value}`, `${value};`, `"'${value}'"`],
  address: value => [`${value}:22`, value.replace('.1.', '.001.'), `${value}/24`, `"${value}, "`],
  server: value => [`ssh://${value}`, `${value}.`, `"${value} "`, `${value}/`],
  image: value => [`docker://${value}`, `https://${value}`, `"docker pull ${value}"`],
  location: value => [
    value.replace('s3:', 'S3:'),
    value.replace('s3:', 's3a:'),
    `${value};`,
    value.replace('://', ':/'),
  ],
  variable: value => [`$${value}`, `"\${${value}}"`, `"\${{ secrets.${value} }}"`],
  version: value => [
    `v${value}`,
    value.replace(/\.(\d+)$/, '.0$1'),
    `"StarRocks ${value}"`,
    `${value};`,
  ],
  name: value => [value.toUpperCase(), `"${value}. "`, `${value};`],
  label: value => [value.replace(':', '='), `"${value.replace(':', ': ')}"`, value.toUpperCase()],
  ...Object.fromEntries(
    ['cpuset', 'network', 'owner', 'registry', 'servers'].map(kind => [
      kind,
      value => [`" ${value}"`, `"${value},"`, `${value};`],
    ]),
  ),
  cpus: value => [`"${value}"`, `${Number(value) * 1000}m`, `${value};`],
  text: value => [`" ${value} "`, `"'${value}'"`, `${value};`],
  host_key: value => [`"${value} root@db"`, `"256 ${value} root@db (ED25519)"`, `"${value}\\n"`],
};
// As in `kinds`, but for the entries of a mapping with names of its own.
const entries: Readonly<Record<string, string>> = {
  variables: 'variable',
  addresses: 'address',
  files: 'path',
};
const always: Forms = value => [`“${value}”`, `"${value}"`, `"${value}\u200b"`, `"\u00a0${value}"`];

function kindOf(node: SchemaNode, value: unknown): string | undefined {
  const { 'x-kind': kind = '' } = node;
  if (node.properties === undefined && schemaTypes(node).includes('object')) {
    if (/_conf$|^volume$/.test(kind)) return typeof value === 'number' ? 'integer' : undefined;
    return typeof value === 'string' && kind === 'files' && !value.startsWith('/')
      ? undefined
      : entries[kind];
  }
  if (node.enum !== undefined || value === 'none') return 'enum';
  if (kind === 'memory') return 'size';
  if (kind === 'share') return /%$/.test(String(value)) ? undefined : 'size';
  if (kind !== '' && typeof value === 'string')
    return formsOf[kind] === undefined ? undefined : kind;
  if (typeof value === 'string') return 'text';
  return (
    kind ||
    (typeof value === 'boolean' ? 'boolean' : Number.isInteger(value) ? 'integer' : 'number')
  );
}

interface Value {
  readonly path: readonly (string | number)[];
  readonly value: string;
  readonly forms: readonly string[];
}

/** Returns every value of a file whose kind has other forms. */
function valuesOf(node: unknown, reference: SchemaNode, path: Value['path'] = []): Value[] {
  const described = resolveSchemaRef(reference);
  if (isSeq(node))
    return node.items.flatMap((item, index) =>
      valuesOf(item, described.items ?? {}, [...path, index]),
    );
  if (isMap(node))
    return node.items.flatMap(({ key, value }) =>
      valuesOf(value, described.properties?.[String(key)] ?? described, [...path, String(key)]),
    );
  if (!isScalar(node)) return [];
  const value = String(node.value);
  const kind = kindOf(described, node.value);
  return kind === undefined
    ? []
    : [{ path, value, forms: [...(formsOf[kind]?.(value) ?? []), ...always(value)] }];
}

describe.each([
  ['with BEs', everyKey, 100],
  ['on object storage', shared, 5],
])('the values of a cluster.yaml %s', (_what, clean, least) => {
  const file = parseDocument(clean);
  const values = valuesOf(file.contents, schema);
  for (const [index, { path }] of values.entries()) file.setIn(path, `VALUE-${index}-`);
  const text = file.toString({ lineWidth: 0 });
  const rounds = Array.from(
    { length: Math.max(...values.map(({ forms }) => forms.length)) },
    (_, round) => round,
  );

  it('include at least the expected number with alternative spellings to test', () => {
    expect(values.length).toBeGreaterThanOrEqual(least);
  });

  it.each(rounds)('mean the same in their alternative spellings (round %i)', round => {
    const written = text.replaceAll(/["']?VALUE-(\d+)-["']?/g, (_, index: string) => {
      const { forms, value } = values[Number(index)] ?? { forms: [], value: '' };
      return forms[round % forms.length] ?? value;
    });
    const { cluster, errors } = meaningOf(written);
    expect(errors.map(({ line, message }) => `${line}: ${message}`)).toEqual([]);
    expect(cluster).toEqual(meaningOf(clean).cluster);
    expect(meaningOf(formatClusterYamlWithoutVerifying(written))).toEqual({
      cluster,
      taken: [],
      errors: [],
    });
    // An editor reads YAML, and no quotes of a word processor.
    expect(underlined(written.replaceAll(/[“”]/g, '"'))).toEqual([]);
  });
});
