import { describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { exploreStates } from '#deploy/planner/prove/prove.ts';
import { updateMachine } from '#deploy/planner/world/build-world.ts';
import { FULL_DEPLOY } from '#deploy/planner/world/cluster-view.ts';
import { describeHandEdits } from '#deploy/planner/world/settings/hand-edits.ts';
import { findSettingDrift } from '#deploy/planner/world/settings/setting-drift.ts';
import type { World } from '#deploy/planner/world/world.ts';
import {
  desiredAndDeployedFileReaders,
  diffSettingsAgainstMachines,
} from '#deploy/remote/repository/settings-diff.ts';
import { Compiled } from '../../world/compiled.ts';

const HOST = '192.168.1.11';
const plain = new Compiled('');

interface Edit {
  readonly path: string;
  readonly change: (text: string) => string;
  readonly hasRestarted: boolean;
  readonly isPutBack?: true;
  /** The values that the running node reports. */
  readonly values?: Readonly<Record<string, string>>;
}

function edited(
  { path, change, hasRestarted, isPutBack, values = {} }: Edit,
  to = plain,
  from = to,
): World {
  const service = path.includes('fe') ? 'starrocks-fe' : 'starrocks-be';
  const key = `${HOST}/${service}`;
  const uploaded_text = `${from.desired.filesByHost.get(HOST)?.get(path)}`;
  const text = change(uploaded_text);
  const seen = updateMachine(to.runningAs(from), HOST, machine => ({
    ...machine,
    ...(!isPutBack && {
      file_hashes: { ...machine.file_hashes, [path]: 'edited' },
      differing_file_texts: { ...machine.differing_file_texts, [path]: text },
    }),
    edited_files: [
      {
        service,
        path,
        uploaded_text,
        current_text: isPutBack ? null : text,
        loaded_text: hasRestarted ? text : null,
      },
    ],
  }));
  const world = { ...seen, ...diffSettingsAgainstMachines(to.desired, seen) };
  const running = {
    [key]: knownValue(
      Object.entries(values).map(([name, value]) => ({ name, value, aliases: [] })),
    ),
  };
  const texts = desiredAndDeployedFileReaders(to.desired, world);
  return {
    ...world,
    setting_drift_by_node: findSettingDrift(to.desired.cluster, world, texts, running),
  };
}

/** Returns the operations on the edited machine, and the codes of what has to wait. */
function planned(world: World, to = plain, request = FULL_DEPLOY): string[] {
  const { waves, problems, postponed } = makePlan(to.desired.cluster, world, request);
  const steps = waves
    .flatMap(wave => wave.steps)
    .filter(({ host, action }) => host === HOST && action !== 'prepare');
  const operations = steps.flatMap(step => step.operations.map(({ kind }) => kind));
  return [
    ...operations.filter(kind => kind !== 'sql'),
    ...[...problems, ...postponed].map(({ code }) => code),
  ];
}

const heap: Edit = {
  path: 'starrocks-fe.env',
  change: text => text.replace(/^FE_HEAP_MIB=.*/m, 'FE_HEAP_MIB=1024'),
  hasRestarted: true,
};
const slowLog: Edit = {
  path: 'conf/fe/fe.conf',
  change: text => `${text}qe_slow_log_ms = 8000\n`,
  hasRestarted: true,
  values: { qe_slow_log_ms: '8000' },
};

describe('a hand edit', () => {
  it('that the node has not loaded needs only the file back', () => {
    expect(planned(edited({ ...heap, hasRestarted: false }))).toEqual(['refresh']);
  });

  it('that the node has loaded is undone by SQL if that is possible, also after a further edit', () => {
    for (const hasRestarted of [true, false])
      expect(planned(edited({ ...slowLog, hasRestarted }))).toEqual([
        'announce',
        'settle',
        'refresh',
      ]);
  });

  it('that a killed run has undone by SQL needs only the file back', () => {
    expect(planned(edited({ ...slowLog, values: { qe_slow_log_ms: '5000' } }))).toEqual([
      'refresh',
    ]);
  });

  it.each([
    ['an FE', heap],
    [
      'a BE',
      {
        ...heap,
        path: 'conf/be/be.conf',
        change: (text: string) => `${text}JAVA_OPTS = "-Xmx1g"\n`,
      },
    ],
  ])('that SQL cannot undo stays on %s until `restart`', (_, edit) => {
    const world = edited(edit);
    expect(planned(world)).toEqual(['E_SETTING_DRIFT']);
    const service = edit === heap ? 'starrocks-fe' : 'starrocks-be';
    const restart = { intent: 'restart', hosts: new Set([HOST]), service } as const;
    const operations = planned(world, plain, restart).filter(kind => kind !== 'writeRecord');
    expect(operations).toEqual(['stage', 'refresh', 'restart']);
    expect(planned(makePlan(plain.desired.cluster, world, restart).worldAfter)).toEqual([]);
    const limits = { maxFaults: 1, maxStates: 3000, safetyOnly: true };
    expect(exploreStates(plain.desired.cluster, world, restart, limits).counterexample).toBeNull();
  });

  it('stays a difference after its file was put back', () => {
    expect(planned(edited({ ...heap, isPutBack: true }))).toEqual(['E_SETTING_DRIFT']);
  });

  it('that SQL has undone is no difference, even if the node does not answer', () => {
    expect(planned(edited({ ...slowLog, isPutBack: true, values: {} }))).toEqual([]);
  });

  it('ends with a restart that cluster.yaml needs', () => {
    const changed = new Compiled('defaults: { fe_conf: { qe_max_connection: 77 } }\n');
    expect(planned(edited(heap, changed, plain), changed)).toEqual(['activate']);
  });

  it.each<[string, Edit, string[]]>([
    ['of another file', heap, ['E_SETTING_DRIFT']],
    [
      'of the same file',
      { ...slowLog, change: text => text.replace('UseG1GC', 'UseZGC'), values: {} },
      ['E_SETTING_DRIFT'],
    ],
    [
      'of the same setting',
      {
        ...slowLog,
        change: text => `${text}qe_slow_log_ms = 1\n`,
        values: { qe_slow_log_ms: '1' },
      },
      [],
    ],
    ['that cluster.yaml takes over', slowLog, []],
  ])('%s turns no live change into a restart', (_, edit, left) => {
    const changed = new Compiled('defaults: { fe_conf: { qe_slow_log_ms: 8000 } }\n');
    const operations = planned(edited(edit, changed, plain), changed).filter(
      kind => kind !== 'refresh',
    );
    expect(operations).toEqual(['announce', 'settle', ...left]);
  });

  it('is named with its lines and the place of its copy, but without a secret', () => {
    const world = edited({
      ...slowLog,
      change: text => `${slowLog.change(text)}ssl_keystore_password = sesame\n`,
    });
    const texts = desiredAndDeployedFileReaders(plain.desired, world);
    expect(describeHandEdits(plain.desired.cluster, world, texts, [])).toEqual([
      expect.stringMatching(
        /qe_slow_log_ms = 8000, a change to ssl_keystore_password\..*starrocks-ha\/replaced\//,
      ),
    ]);
    expect(JSON.stringify(world.setting_drift_by_node)).not.toContain('sesame');
  });

  it('is named without a secret of the run under any name', () => {
    const world = edited({ ...slowLog, change: text => `${text}x_api_key = pw-7Gk2x9\n` });
    const texts = desiredAndDeployedFileReaders(plain.desired, world);
    expect(describeHandEdits(plain.desired.cluster, world, texts, ['pw-7Gk2x9'])).toEqual([
      expect.stringContaining('differs from cluster.yaml: a change to x_api_key.'),
    ]);
  });
});

it("the reason of a restart shows no secret of the run from the machine's earlier files", () => {
  const earlier = new Compiled(
    'defaults: { fe_conf: { x_login: pw-7Gk2x9 }, fe_env: { LOGIN: pw-7Gk2x9 } }\n',
  );
  const changes = diffSettingsAgainstMachines(plain.desired, plain.runningAs(earlier), {}, [
    'pw-7Gk2x9',
  ]);

  expect(changes.change_texts_by_conf?.[`${HOST}/conf/fe/fe.conf`]).toBe('a change to x_login');
  expect(changes.definition_changes_by_node?.[`${HOST}/starrocks-fe`]).toBe('a change to LOGIN');
});
