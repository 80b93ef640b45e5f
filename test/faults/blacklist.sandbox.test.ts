import { afterAll, beforeAll, expect, it } from 'vitest';
import { killAtEveryKind } from './every-kind.ts';
import { changeNamed } from './scenarios.ts';
import { Stage } from './stage.ts';

let stage: Stage;

beforeAll(async () => {
  stage = await Stage.open(3, '127.0.67');
  stage.declare(changeNamed('config change of a BE back'));
  expect((await stage.project.run('deploy')).outcome).toBe('changed');
}, 300_000);
afterAll(() => stage?.close());

it('no BE stays blacklisted, wherever the runs that restart it are killed', {
  timeout: 900_000,
}, async () => {
  const covered = new Set<string>();
  const { failures } = await killAtEveryKind(stage, changeNamed('config change of a BE'), covered);
  expect(failures).toEqual([]);
  const kinds = [
    'writeRecord blacklisted',
    'SQL ADD BACKEND BLACKLIST',
    'SQL DELETE BACKEND BLACKLIST',
  ];
  expect([...covered]).toEqual(
    expect.arrayContaining(kinds.flatMap(kind => [`${kind}: before`, `${kind}: after`])),
  );
});
