/**
 * A text that a hint proposes compiles, and means what the person wrote. Each value of a file with every key is written
 * in ways that are wrong, but leave no doubt about the meaning. Following the hint must then give the same cluster.
 */
import { expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import type { Diagnostic } from '#compiler/diagnostics/diagnostic.ts';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import { resolveSchemaRef, type SchemaNode } from '#compiler/schema/keys.ts';
import { three } from './diagnose.ts';
import { everyKey } from './every-key.ts';
import { meaningOf } from './reading.ts';

const file = JSON.parse(JSON.stringify(parse(everyKey)));
file.variables = {
  query_timeout: 600,
  enable_profile: true,
  time_zone: 'UTC',
  spill_mem_limit_threshold: 0.8,
};
file.backup.databases = ['sales', 'hr'];
file.defaults.fe_conf = { max_query_retry_time: 3, enable_udf: true };

const slipsOfValue = (value: string): string[] => [
  `${value} -- as agreed`,
  `${value} // as agreed`,
  `${value} (as agreed)`,
  `${value} 已确认`,
  `\`${value}\``,
  `"\`${value}\`"`,
  `= ${value}`,
  `[${JSON.stringify(value)}]`,
  `{ value: ${JSON.stringify(value)} }`,
];

const slipsOfList = (items: readonly string[]): string[] => [
  items.map(item => `-${item}`).join(' '),
  `["${items.join(',')}"]`,
  `{ ${items.join(', ')} }`,
];

const slipsOfMapping = (entries: readonly (readonly [string, unknown])[]): string[] => {
  const lines = (line: (name: string, value: unknown) => string) =>
    entries.map(entry => line(...entry));
  const assigned = lines((name, value) => `${name}=${value}`);
  return [
    assigned,
    assigned.join(' '),
    assigned.join(', '),
    lines((name, value) => `SET GLOBAL ${name} = '${value}';`).join('\n'),
    lines((name, value) => `SET GLOBAL ${name} = ${value};`).join(' '),
    lines((name, value) => `ADMIN SET FRONTEND CONFIG ("${name}" = "${value}");`).join('\n'),
    lines((name, value) => `${value} ${name}`).join('\n'),
  ].map(slip => JSON.stringify(slip));
};

interface Place {
  readonly path: readonly (string | number)[];
  /** Places of one part of the file with the same grammar get the same hints. */
  readonly grammar: string;
  readonly slips: readonly string[];
}

function placesIn(value: unknown, reference: SchemaNode, path: Place['path'] = []): Place[] {
  const node = resolveSchemaRef(reference);
  const grammar = `${node['x-kind']} ${node.type} ${node.enum} ${node.items?.['x-kind']}`;
  if (typeof value !== 'object' || value === null)
    return [{ path, grammar: `${grammar} ${typeof value}`, slips: slipsOfValue(String(value)) }];
  const entries = Object.entries(value);
  const inner = entries.flatMap(([key, one]) =>
    placesIn(one, node.items ?? node.properties?.[key] ?? node, [
      ...path,
      Array.isArray(value) ? Number(key) : key,
    ]),
  );
  if (node.properties !== undefined || entries.some(([, one]) => typeof one === 'object'))
    return inner;
  return [
    { path, grammar, slips: Array.isArray(value) ? slipsOfList(value) : slipsOfMapping(entries) },
    ...inner,
  ];
}

const SLOT = 'THE-VALUE';

/** Returns a file that compiles and has this place. It is short if possible, because each slip is compiled twice. */
function fileWith([top = '', inner = '']: Place['path']) {
  const own = top === 'defaults' ? { [inner]: file.defaults[inner] } : file[top];
  const short = { ...parse(three), [top]: own };
  return structuredClone(meaningOf(stringify(short)).cluster === null ? file : short);
}

/** Returns the text that a hint proposes; '' if it says to delete what it points at. Examples and forms are no proposals. */
function proposalOf({ hint }: Diagnostic): string | undefined {
  if (/^(Delete it|Write it without)\b/.test(hint)) return '';
  const [, ...texts] =
    /^(?:Write|Did you mean) `([^`…]+)`[.?]|^Write ([\d.:]+)\.$/.exec(hint) ?? [];
  return texts.find(text => text !== undefined && !/BUCKET|name=value/.test(text));
}

const places = [
  ...new Map(
    placesIn(file, schema).map(place => [`${place.path[0]} ${place.grammar}`, place]),
  ).values(),
];
let proposals = 0;

it.each(places.map(place => [place.path.join('.'), place] as const))(
  'the correction that a hint proposes for a mistyped %s compiles and means what was intended',
  (_name, { path, slips }) => {
    const data = fileWith(path);
    const meant = meaningOf(stringify(data)).cluster;
    expect(meant).not.toBeNull();
    path.slice(0, -1).reduce((owner, key) => owner[key], data)[path.at(-1) ?? ''] = SLOT;
    const text = stringify(data, { lineWidth: 0 });
    const misleading = slips.flatMap(slip => {
      const [error] = meaningOf(text.replace(SLOT, () => slip)).errors;
      const proposal = error && proposalOf(error);
      if (error === undefined || proposal === undefined) return [];
      proposals += 1;
      const value = proposal.replace(`${path.at(-1)}: `, '');
      const { cluster } = meaningOf(text.replace(SLOT, () => value));
      return JSON.stringify(cluster) === JSON.stringify(meant)
        ? []
        : [`${slip}: ${error.message} | ${error.hint}`];
    });
    expect(misleading).toEqual([]);
  },
);

it('the tests of proposed corrections have covered more than 40 hints', () => {
  expect(proposals).toBeGreaterThan(40);
});
