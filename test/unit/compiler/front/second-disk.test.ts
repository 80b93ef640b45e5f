import { describe, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { side, sides, three, yaml } from '../../planner/review/sides.ts';

const DEFAULT = '/opt/starrocks-ha/data/be/storage';

const storing = (...paths: readonly string[]): string =>
  yaml([
    ...three.slice(0, 2),
    `{ address: 192.168.1.12, be: { storage: [${paths.map(path => `{ path: ${path} }`).join(', ')}] } }`,
  ]);

const errors = (text: string): string[] =>
  compile({ file: 'cluster.yaml', text, previous: null })
    .diagnostics.filter(({ severity }) => severity === 'error')
    .map(({ code }) => code);

describe('the default storage folder of a BE', () => {
  it('means the same whether cluster.yaml names it or not', () => {
    expect(side(storing(DEFAULT)).json).toEqual(side(yaml(three)).json);
  });

  it('stays where it is when a second disk is added, and only that BE restarts', () => {
    const { waves, problems, postponed } = reviewChange(
      sides(yaml(three), storing(DEFAULT, '/data2/be')),
    );
    const steps = waves.flatMap(wave => wave.steps).filter(({ action }) => action !== 'prepare');
    expect([problems, postponed]).toEqual([[], []]);
    expect(
      steps.map(({ host, service, operations }) => [
        host,
        service,
        operations.map(({ kind }) => kind),
      ]),
    ).toEqual([['192.168.1.12', 'starrocks-be', ['activate']]]);
  });

  it('stays when the second disk is removed: the review names the restart, and warns of tablets on that disk', () => {
    const { waves, problems, dangers } = reviewChange(
      sides(storing(DEFAULT, '/data2/be'), yaml(three)),
    );
    const restarts = waves.flatMap(wave => wave.steps).filter(({ action }) => action === 'restart');
    expect([problems, restarts.map(({ host }) => host)]).toEqual([[], ['192.168.1.12']]);
    expect(dangers).toContainEqual(expect.stringContaining('/data2/be on 192.168.1.12'));
  });

  it('cannot be removed in front of a second disk', () => {
    const { problems } = reviewChange(sides(storing(DEFAULT, '/data2/be'), storing('/data2/be')));
    expect(problems).toMatchObject([{ code: 'E_DATA_MOVED' }]);
  });

  it('must stay first in the storage list once it has data', () => {
    const { problems } = reviewChange(sides(yaml(three), storing('/data2/be', DEFAULT)));
    expect(problems).toMatchObject([
      { code: 'E_DATA_MOVED', hint: expect.stringContaining(`${DEFAULT} comes first`) },
    ]);
  });

  it('may be listed together with a sibling folder', () => {
    expect(errors(storing(DEFAULT, `${DEFAULT}2`))).toEqual([]);
  });

  it.each([
    'data/be',
    'data/be/state',
    'data/be/state/a',
    'data/be-1/storage',
    'data/fe/meta',
    'conf/be',
  ])(
    'does not make other folders in deploy_dir usable: deploy_dir/%s is refused as storage',
    path => expect(errors(storing(`/opt/starrocks-ha/${path}`))).toEqual(['E_STORAGE_SHARED']),
  );
});
