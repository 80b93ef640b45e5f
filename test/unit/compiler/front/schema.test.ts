import { Ajv } from 'ajv';
import { describe, expect, it } from 'vitest';
import contract from '#compiler/contract/cluster-json.schema.json' with { type: 'json' };
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import {
  ANNOTATION_KEYWORDS,
  resolveSchemaRef,
  type SchemaNode,
  schemaKeys,
} from '#compiler/schema/keys.ts';

/** Every subschema with its path, references followed. */
function nodes(node: SchemaNode, path: string): [string, SchemaNode][] {
  const here = resolveSchemaRef(node);
  const inner = Object.entries(here.properties ?? {}).flatMap(([name, property]) =>
    nodes(property, `${path}.${name}`),
  );
  return [
    [path, here],
    ...inner,
    ...(here.items === undefined ? [] : nodes(here.items, `${path}[]`)),
  ];
}

const all = nodes(schema, 'file');

describe('the JSON schema of cluster.yaml', () => {
  it('is draft-07 and forbids unknown keys, so that editors flag a misspelt key', () => {
    expect(schema.$schema).toBe('http://json-schema.org/draft-07/schema#');
    const open = all.filter(
      ([, node]) => node.properties !== undefined && !('additionalProperties' in node),
    );
    expect(open).toEqual([]);
  });

  it('refers from a key only to the definition of the same name, because the TypeScript types rely on that', () => {
    const strayed = [
      ...JSON.stringify(schema).matchAll(/"(\w+)":\{"\$ref":"#\/definitions\/(\w+)"\}/g),
    ].filter(([, key, name]) => key !== name && key !== 'items');
    expect(strayed).toEqual([]);
  });

  it('describes every key, with a default where one may leave it out', () => {
    for (const key of schemaKeys()) {
      expect(key.description, key.path).toMatch(/^\S.*[.?]$/s);
      expect(key.required || key.default !== undefined, `default of ${key.path}`).toBe(true);
    }
  });

  it('has examples for every key, and accepts its own examples and defaults', () => {
    const ajv = new Ajv({ strict: true, allowUnionTypes: true });
    ajv.addVocabulary(ANNOTATION_KEYWORDS);
    for (const [path, node] of all) {
      const validate = ajv.compile({ ...node, definitions: schema.definitions });
      if (path !== 'file')
        expect(node.examples?.length ?? 0, `examples of ${path}`).toBeGreaterThan(0);
      for (const example of node.examples ?? [])
        expect([path, example, validate(example)]).toEqual([path, example, true]);
      if (node.default !== undefined)
        expect([path, node.default, validate(node.default)]).toEqual([path, node.default, true]);
    }
  });

  it('is a valid JSON schema, as is that of cluster.json', () => {
    const ajv = new Ajv({ strict: true, allowUnionTypes: true });
    ajv.addVocabulary(ANNOTATION_KEYWORDS);
    expect([schema, contract].map(one => ajv.validateSchema(one))).toEqual([true, true]);
  });

  it('has the expected top-level keys, and the same keys for a host as for `defaults`', () => {
    const keysIn = (owner: string) =>
      schemaKeys()
        .filter(key => key.parentPath === owner)
        .map(({ name }) => name);
    expect(keysIn('')).toEqual([
      'cluster',
      'starrocks',
      'master_host',
      'hosts',
      'defaults',
      'images',
      'default_replication_num',
      'shared_data',
      'backup',
      'monitoring',
      'firewall',
      'clients',
      'kafka_host',
      'allow_outage',
      'max_unavailable',
      'interrupt_jobs',
      'restart_window',
      'skip_metadata_image',
      'accept_warnings',
      'variables',
      'accounts',
      'notify',
      'timeouts',
    ]);
    expect(keysIn('hosts[]')).toEqual([
      'address',
      'maintenance',
      'disks_lost',
      ...keysIn('defaults'),
    ]);
    expect(keysIn('defaults.ports')).toEqual(expect.arrayContaining(keysIn('hosts[].ports')));
  });
});
