import { afterEach, expect, it } from 'vitest';
import { NO_CACHED_FACTS } from '#deploy/remote/machine/observation/observation.ts';
import { type MachineSession, openMachineSession } from '#deploy/remote/machine/session/session.ts';
import { newSshCounters } from '#deploy/remote/ssh/counters.ts';
import { cluster, describeOnMachines, Machine, shells } from '../machine.ts';

describeOnMachines(shells, 'asking an image for its release with', shell => {
  let opened: { readonly machine: Machine; readonly session: MachineSession } | undefined;
  afterEach(async () => {
    await opened?.session.close();
    opened?.machine.remove();
  });

  /** Asks a machine whose `docker run` does this, and returns the error and what the machine knows afterwards. */
  async function ask(
    node_kind: 'fe' | 'be',
    run: string,
    { image = 'be:r7', inspect = 'echo sha256:7' } = {},
  ) {
    const machine = new Machine(shell);
    machine.fakeCommand('docker', `case $1 in image) ${inspect} ;; run) ${run} ;; esac`);
    const session = await openMachineSession(machine.connection(), machine.host, {
      cluster,
      filesByPath: machine.files,
      lockOwner: { run: 'run 1', actor: 'me', commit: 'abc' },
      repository: 'us/here',
      secrets: [],
      counters: newSshCounters(),
      cachedFacts: NO_CACHED_FACTS,
    });
    opened = { machine, session };
    await session.lock();

    const code = await session
      .run({
        kind: 'askRelease',
        host: machine.host.address,
        image,
        node_kind,
        expected_release: '9.9.9',
      })
      .then(
        () => null,
        error => error.problem.code,
      );
    return { code, versions: (await session.observe()).versions_by_image_id };
  }

  it.each([
    ['fe', 'echo Picked up options; echo Build version: 4.1.8; echo Commit hash: 0fee310', '4.1.8'],
    [
      'be',
      'echo ln: cannot write >&2; echo 3.5.21-0fee310; echo BuildType: RELEASE',
      '3.5.21-0fee310',
    ],
    ['be', 'echo 3.1.17 RELEASE build 0fee310', '3.1.17'],
    ['be', 'printf "\\033[1m\\$(x)\\r\\n"', '1mx'],
    ['be', 'echo no such file >&2; exit 127', ''],
    ['be', 'echo 4.1.8; exit 1', ''],
  ] as const)(
    'the machine keeps the answer of an %s that does `%s`',
    async (kind, run, version) => {
      expect(await ask(kind, run)).toEqual({ code: null, versions: { 'sha256:7': version } });
    },
  );

  it.each([
    [124, 'E_OPERATION'],
    [125, 'E_OPERATION'],
    [137, 'E_OPERATION'],
    [132, 'E_NO_AVX2'],
  ])('exit code %i fails with %s, and is no answer', async (exitCode, code) => {
    expect(await ask('be', `exit ${exitCode}`)).toEqual({ code, versions: undefined });
  });

  it('the lost image of a container has no version', async () => {
    const lost = { image: 'sha256:7', inspect: 'echo Error: No such image: sha256:7 >&2; exit 1' };
    expect(await ask('be', 'exit 125', lost)).toEqual({ code: null, versions: { 'sha256:7': '' } });
  });
});
