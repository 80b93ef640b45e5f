import { describe, expect, it } from 'vitest';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { describeContainerDefinitionChanges } from '#deploy/planner/world/settings/describe-changes.ts';
import { side, sides, three, yaml } from './sides.ts';

const headline = (before: string, after: string): string =>
  reviewChange(
    sides(yaml(three, `defaults: { ${before} }\n`), yaml(three, `defaults: { ${after} }\n`)),
  ).headline;

it.each([
  ['fe_env: { FLAG: "true" }', 'fe_env: { FLAG: "True" }', 'restarts 3 FEs (FLAG true → True)'],
  ['be_env: { PRICE: "1$" }', 'be_env: {}', 'restarts 3 BEs (PRICE 1$ → default)'],
  ['be: { cpuset: "12" }', 'be: { cpuset: "1,2" }', 'restarts 3 BEs (cpuset 12 → 1,2)'],
  ['run_as: "10001000"', 'run_as: "1000"', '(run_as 10001000 → 1000)'],
  [
    'fe_env: { A: b }',
    'fe_env: { A: c }, fe_conf: { qe_max_connection: 9 }',
    'A b → c, qe_max_connection = 9',
  ],
])(
  'the review headline names the changed value that causes the restart for %s → %s',
  (before, after, said) => {
    expect(headline(before, after)).toContain(said);
  },
);

describe('a review where an environment variable changes from `true` to `True`', () => {
  const withFlag = (value: string): string =>
    yaml(three, `defaults: { fe_env: { FLAG: ${value} } }\n`);
  const change = sides(withFlag('"true"'), withFlag('True'));

  it('suggests the line that avoids the restart if an update from 0.2.0 caused the change', () => {
    const baseFiles = new Map(
      [...change.baseTextsByPath].filter(([path]) => path !== 'digests.txt'),
    );
    expect(
      reviewChange({ ...change, baseTextsByPath: baseFiles }).dangers.filter(text =>
        text.includes('FLAG'),
      ),
    ).toEqual([
      'The earlier version read `FLAG: True` as `true`. To avoid the restart, write `FLAG: "true"` in cluster.yaml and compile again.',
    ]);
  });

  it('gives no warning if a person edited the value', () => {
    expect(reviewChange(change).dangers.join()).not.toContain('FLAG');
  });
});

it('the review headline names a changed secret variable without its values', () => {
  const said = headline('fe_env: { DB_PASSWORD: hunter2 }', 'fe_env: { DB_PASSWORD: hunter3 }');
  expect(said).toContain('(a change to DB_PASSWORD)');
});

it.each([
  [
    'is kept as Compose prints it',
    'services: { starrocks-fe: { environment: { FLAG: "true", TZ: UTC }, ulimits: { nofile: { hard: 655350 }, nproc: { hard: 65535 } } } }',
    { '192.168.1.10/starrocks-fe': 'FLAG true → True' },
  ],
  ['is no YAML', 'services: {', {}],
])(
  'a review lists only real container changes (none if unreadable) when the deployed Compose file %s',
  (_how, compose, changes) => {
    const { json, files } = side(yaml(three, 'defaults: { fe_env: { FLAG: "True", TZ: UTC } }\n'));
    const wanted = (address: string, path: string) => files.get(`hosts/${address}/${path}`);
    const now = (address: string, path: string) =>
      path === '.env' ? wanted(address, path) : compose;
    expect(
      describeContainerDefinitionChanges(json.hosts.slice(0, 1), {
        deployedText: now,
        declaredText: wanted,
      }),
    ).toEqual(changes);
  },
);
