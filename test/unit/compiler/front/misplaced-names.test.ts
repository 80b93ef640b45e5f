import { expect, it } from 'vitest';
import { knownConfKeys, NON_GLOBAL_VARIABLES } from '#compiler/releases/known-settings.ts';
import { supportedNames } from '#compiler/releases/setting-table.ts';
import { withBackup, withVersion } from './diagnose.ts';
import { read } from './reading.ts';
import { wayOut } from './to-the-end.ts';

const PLACES = ['variables', 'fe_conf', 'be_conf'] as const;
type Place = (typeof PLACES)[number];

const ALL_NAMES = [
  ...new Set([
    ...supportedNames('variable'),
    ...NON_GLOBAL_VARIABLES,
    ...knownConfKeys('fe_conf'),
    ...knownConfKeys('be_conf'),
  ]),
];

/** Returns what the compiler says about each of these names in one place, but not about its value. */
function saidAbout(names: readonly string[], place: Place) {
  const head = `${withVersion('4.1.8')}${place === 'variables' ? 'variables:' : `defaults:\n  ${place}:`}\n`;
  const firstLine = head.split('\n').length;
  const { diagnostics } = read(head + names.map(name => `    ${name}: 1\n`).join(''));

  return diagnostics.flatMap(({ line, column, ...said }) =>
    column === 5 && line >= firstLine ? { ...said, name: names[line - firstLine] ?? '' } : [],
  );
}

/** A compile of fewer lines stays below the limit of diagnostics. */
const inBatches = (names: readonly string[], place: Place) =>
  Array.from({ length: Math.ceil(names.length / 200) }, (_, at) =>
    names.slice(at * 200, at * 200 + 200),
  ).flatMap(batch => saidAbout(batch, place));

it.each(PLACES)(
  'no hint about a name of StarRocks under `%s` sends it to a place that refuses it',
  place => {
    const said = inBatches(ALL_NAMES, place);

    for (const target of PLACES.filter(other => other !== place)) {
      const sendsThere = new RegExp(`rite it under \`(defaults\\.)?${target}\``);
      const sent = said.filter(({ hint }) => sendsThere.test(hint)).map(({ name }) => name);
      const refused = inBatches(sent, target).filter(
        ({ severity, hint }) => severity === 'error' || /rite it under/.test(hint),
      );

      expect(sent.length).toBeGreaterThan(50);
      expect(refused.map(({ name, hint }) => `${name}: ${hint}`)).toEqual([]);
    }
  },
);

it.each(['variables', 'fe_conf'] as const)(
  '`lower_case_table_names` under `%s` leads to the setting of StarRocks',
  place => {
    const [, name = ''] =
      /`(\w+): true` under `defaults.fe_conf`/.exec(
        saidAbout(['lower_case_table_names'], place)[0]?.hint ?? '',
      ) ?? [];
    expect(name).toBe('enable_table_name_case_insensitive');
    expect(
      read(`${withVersion('4.1.8')}defaults: { fe_conf: { ${name}: true } }\n`).cluster,
    ).not.toBeNull();
  },
);

it.each(['oss', 'cos', 'cosn', 'obs'])(
  'the hint for a backup in %s:// keeps the bucket, and compiles',
  scheme => {
    expect(wayOut(withBackup('').replace('s3://', `${scheme}://`))).toEqual([
      expect.stringContaining('| Write `s3://backups/starrocks`'),
      'compiled',
    ]);
  },
);
