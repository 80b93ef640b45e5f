import { beforeAll, describe, expect, it } from 'vitest';
import { hasRelease } from '../../old-release.ts';
import { loadPlayerOfVersion, type Player } from '../../worlds/words/bundle.ts';
import { QUIET_DAY, type Scene } from '../../worlds/words/scene.ts';
import { complaintsIn } from '../../worlds/words/search.ts';

describe.skipIf(!hasRelease('0.10.0'))('the judge of words, on the code of 0.10.0', () => {
  let player: Player;
  beforeAll(async () => {
    player = await loadPlayerOfVersion('0.10.0');
  });

  /** Returns the kinds of complaints, each behind its command. The snapshot has the screens in a terminal, with the reasons. */
  async function complaintsAbout(trouble: Partial<Scene>): Promise<string[]> {
    // No screen of that version knows of new partitions, which has a test of its own.
    const all = await complaintsIn(player, { ...QUIET_DAY, ...trouble });
    const complaints = all.filter(({ kind }) => !kind.includes('partitions'));
    const inTerminal = complaints.filter(({ screen }) => screen.form === 'terminal');
    for (const screen of new Set(inTerminal.map(one => one.screen))) {
      const reasons = inTerminal.flatMap(one => (one.screen === screen ? `WRONG: ${one.why}` : []));
      expect([screen.text, ...reasons].join('\n')).toMatchSnapshot(screen.command);
    }
    return complaints.map(({ screen, kind }) => `${screen.command} ${kind}`);
  }

  const including = (...kinds: string[]) => expect.arrayContaining(kinds);

  it('finds that nothing says that new partitions fail while one of three BEs is down', async () => {
    const complaints = await complaintsIn(player, {
      ...QUIET_DAY,
      faults: [{ kind: 'be-crashes', at: 2 }],
    });
    expect(complaints.map(({ kind }) => kind)).toContain('omits: partitions');
  });

  it('has no other complaint about a healthy cluster', async () => {
    const commands = [
      'status',
      'verify',
      'drift',
      'diagnose',
      'look',
      'history',
      'deploy',
    ] as const;
    expect(await complaintsAbout({ commands })).toEqual([]);
  });

  it('finds that nothing says that writes fail while two of three BEs are down', async () => {
    const faults = [2, 1].map(at => ({ kind: 'be-crashes', at }) as const);
    expect(
      await complaintsAbout({ faults, since: 'an hour', commands: ['status', 'diagnose'] }),
    ).toEqual(
      including(
        'status omits: writes',
        'diagnose omits: writes',
        'status false: next-failure-stops-writes',
      ),
    );
  });

  it('finds that a cancelled upgrade is called healthy, or only failed', async () => {
    const change = { kind: 'upgrade', run: 'cancelled', at: 45 } as const;
    expect(await complaintsAbout({ change, commands: ['status', 'diagnose'] })).toEqual(
      including('diagnose false: healthy', 'status omits: run'),
    );
  });

  it('finds that the work of a killed upgrade is blamed on somebody else', async () => {
    const change = { kind: 'upgrade', run: 'killed', at: 42 } as const;
    expect(await complaintsAbout({ change, commands: ['diagnose', 'history'] })).toEqual(
      including(
        'diagnose false: without-run',
        'history false: setting-without-run',
        'history omits: run',
      ),
    );
  });

  it("finds the promise to survive any loss, right after a follower's machine has died", async () => {
    expect(
      await complaintsAbout({ faults: [{ kind: 'machine-dies', at: 4 }], since: 'none' }),
    ).toEqual(including('status false: survives-any-loss'));
  });

  it('finds that nodes behind a slow Docker are called down, and foreign programs', async () => {
    const hidden = [{ kind: 'docker', at: 0 }] as const;
    expect(await complaintsAbout({ shape: 'one machine', hidden })).toEqual(
      including('status false: no-leader', 'status false: count', 'status false: foreign-program'),
    );
  });
});
