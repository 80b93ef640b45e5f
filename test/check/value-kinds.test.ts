/** No value without a grammar: every key, option and input has a kind of value. Free text is a kind too. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { regexSourceForValueKind } from '#compiler/forms/value-kinds.ts';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import {
  isSettingsKind,
  resolveSchemaRef,
  type SchemaNode,
  schemaOfFreeKeys,
  schemaTypes,
} from '#compiler/schema/keys.ts';
import { INPUT_KINDS } from '#deploy/action/job.ts';
import type { CommandDefinition } from '#deploy/cli/command.ts';
import { programOf } from '#deploy/cli/command-line.ts';
import { COMMANDS } from '#deploy/cli/command-list.ts';

/** The kinds that `clean-form.ts` and the rules read, without a list of forms. */
const KINDS_WITH_OWN_READER = [
  'addresses',
  'environment',
  'files',
  'host_key',
  'host_pattern',
  'ldap_login',
  'options',
  'privilege',
  'variables',
  'window',
];

function keysWithoutKind(reference: SchemaNode, path: string): string[] {
  const node = resolveSchemaRef(reference);
  const { properties, items, pattern, 'x-kind': kind = '' } = node;
  if (items !== undefined) return keysWithoutKind(items, `${path}[]`);
  const valueSchema = schemaOfFreeKeys(node);
  if (valueSchema !== undefined) return keysWithoutKind(valueSchema, `${path}.*`);
  if (properties !== undefined)
    return Object.entries(properties).flatMap(([name, inner]) =>
      keysWithoutKind(inner, `${path}.${name}`),
    );
  const hasKind =
    node.enum !== undefined ||
    (kind === '' &&
      schemaTypes(node).every(type => ['integer', 'number', 'boolean'].includes(type))) ||
    (kind === 'word' && pattern !== undefined) ||
    regexSourceForValueKind(kind) !== undefined ||
    isSettingsKind(kind) ||
    KINDS_WITH_OWN_READER.includes(kind);
  return hasKind && node.type !== undefined ? [] : [path];
}

it('every cluster.yaml key declares its value type: give it an `x-kind`', () => {
  expect(keysWithoutKind(schema, '')).toEqual([]);
  const properties = {
    a: { type: 'string' },
    b: { type: 'object' },
    c: { items: { type: 'string', 'x-kind': 'x' } },
    d: { type: 'object', additionalProperties: { type: 'string' } },
  };
  expect(keysWithoutKind({ properties }, '')).toEqual(['.a', '.b', '.c[]', '.d.*']);
});

it('every CLI option declares its value type: name it in its placeholder', () => {
  expect(() => programOf(COMMANDS)).not.toThrow();
  const options: CommandDefinition['declareOptions'] = command => command.option('--speed <knots>');
  expect(() =>
    programOf([
      { name: 'sail', summary: '', group: 'hidden', declareOptions: options, run: () => 0 },
    ]),
  ).toThrow('<knots>');
});

it('every input of the Action declares its value type: add it to INPUT_KINDS', () => {
  const { inputs } = parse(readFileSync('.github/actions/deploy/action.yml', 'utf8'));
  expect(Object.keys(INPUT_KINDS).sort()).toEqual(Object.keys(inputs).sort());
});
