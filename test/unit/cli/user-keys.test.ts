import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { loadUserSshKeys } from '#deploy/cli/user-keys.ts';
import type { Keyring } from '#deploy/remote/ssh/credentials.ts';
import { lockedKey } from '../../e2e/locked-key.ts';
import { keyPair } from '../../sandbox/key-pair.ts';
import { SshAgent } from '../../sandbox/ssh-agent.ts';
import { atTerminal } from './terminal.ts';

const terminal = atTerminal({ secret: /^Passphrase of / });
let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-key-'));
  vi.stubEnv('SSH_PRIVATE_KEY', undefined);
  vi.stubEnv('SSH_PASSPHRASE', undefined);
  vi.stubEnv('SSH_AUTH_SOCK', undefined);
  vi.stubEnv('HOME', folder);
  mkdirSync(join(folder, '.ssh'));
});
afterEach(() => rmSync(folder, { recursive: true }));

const keyFile = (name: string, text: string): string => {
  const file = join(folder, name);
  writeFileSync(file, text, { mode: 0o600 });
  return file;
};

describe('loading the SSH key given with --identity', () => {
  it('asks for the passphrase once per run, asks again after a wrong one, and never echoes it', async () => {
    const file = keyFile('locked', lockedKey(keyPair().private, 'a secret'));
    terminal.answers = ['a slip', 'a secret'];
    for (const { keys } of [await loadUserSshKeys(file), await loadUserSshKeys(file)])
      expect(keys).toMatchObject([
        { file, state: 'open', secrets: [expect.any(String), 'a secret'] },
      ]);
    expect(terminal.said).toBe(`Passphrase of ${file}: \n`.repeat(2));
  });

  it('does not prompt if the key has no passphrase', async () => {
    terminal.answers = [];
    expect((await loadUserSshKeys(keyFile('open', keyPair().private))).keys).toMatchObject([
      { state: 'open' },
    ]);
    expect(terminal.said).toBe('');
  });

  it('fails after three wrong passphrases', async () => {
    terminal.answers = ['wrong', 'wrong', 'wrong'];
    const file = keyFile('locked', lockedKey(keyPair().private, 'a secret'));
    await expect(loadUserSshKeys(file)).rejects.toMatchObject({
      problem: { code: 'E_KEY_FORMAT' },
    });
  });
});

/** As a command finds them that was just started. */
async function foundKeys(identity?: string): Promise<Keyring> {
  vi.resetModules();
  const { loadUserSshKeys: fresh } = await import('#deploy/cli/user-keys.ts');
  return fresh(identity);
}

const publicHalf = (text: string): Buffer => Buffer.from(text.split(' ')[1] ?? '', 'base64');

describe('finding SSH keys in ssh-agent and ~/.ssh', () => {
  let agent: SshAgent | undefined;
  const started = (...keys: readonly string[]): void => {
    agent = new SshAgent(...keys);
    vi.stubEnv('SSH_AUTH_SOCK', agent.socket);
  };
  afterEach(() => {
    agent?.stop();
    agent = undefined;
  });
  /** The names of the pairs, in the order in which machines are offered them. */
  const order = (
    { keys }: Keyring,
    pairs: Readonly<Record<string, { readonly public: string }>>,
  ): string[] =>
    keys.map(({ file, publicKey }) => {
      const name = Object.keys(pairs).find(one =>
        publicKey?.equals(publicHalf(pairs[one]?.public ?? '')),
      );
      return `${name} in ${file === null ? 'agent' : 'file'}`;
    });

  it('uses only SSH_PRIVATE_KEY if that is set', async () => {
    const given = keyPair();
    keyFile('.ssh/id_rsa', keyPair().private);
    started(keyPair().private);
    vi.stubEnv('SSH_PRIVATE_KEY', given.private);
    const found = await foundKeys();
    expect(order(found, { given })).toEqual(['given in file']);
    expect(found.keys[0]?.file).toBe('SSH_PRIVATE_KEY');
  });

  it("offers the agent's keys first, starting with those that are also in ~/.ssh, as ssh does", async () => {
    const pairs = { other: keyPair(), both: keyPair(), own: keyPair(), older: keyPair() };
    started(pairs.other.private, pairs.both.private);
    keyFile('.ssh/id_ed25519', pairs.own.private);
    keyFile('.ssh/id_ecdsa', lockedKey(pairs.both.private, 'a secret'));
    keyFile('.ssh/id_rsa', pairs.older.private);
    const wanted = ['both in agent', 'other in agent', 'own in file', 'older in file'];
    expect(order(await foundKeys(), pairs)).toEqual(wanted);
    expect(terminal.said).toBe('');
  });

  it('prefers an agent key whose public key file is in ~/.ssh', async () => {
    const pairs = { other: keyPair(), chosen: keyPair() };
    started(pairs.other.private, pairs.chosen.private);
    keyFile('.ssh/id_ecdsa.pub', pairs.chosen.public);
    expect(order(await foundKeys(), pairs)).toEqual(['chosen in agent', 'other in agent']);
  });

  it('uses the keys in ~/.ssh if ssh-agent is empty, gone or does not answer', async () => {
    const pairs = { own: keyPair() };
    keyFile('.ssh/id_ecdsa', pairs.own.private);
    const found = async () => order(await foundKeys(), pairs);
    started();
    expect(await found()).toEqual(['own in file']);
    vi.stubEnv('SSH_AUTH_SOCK', join(folder, 'gone'));
    expect(await found()).toEqual(['own in file']);
    const silent = createServer().listen(join(folder, 'silent'));
    vi.stubEnv('SSH_AUTH_SOCK', join(folder, 'silent'));
    expect(await found()).toEqual(['own in file']);
    silent.close();
  });

  it('asks for a passphrase only when the key is needed', async () => {
    const source = keyFile('.ssh/id_ed25519', lockedKey(keyPair().private, 'a secret'));
    const { keys } = await foundKeys();
    expect([keys[0]?.state, terminal.said]).toEqual(['locked', '']);
    terminal.answers = ['a secret'];
    await keys[0]?.unlock();
    expect([keys[0]?.state, terminal.said]).toEqual(['open', `Passphrase of ${source}: \n`]);
  });

  it('skips a damaged key and uses the others', async () => {
    keyFile('.ssh/id_ed25519', 'damaged');
    await expect(foundKeys()).rejects.toMatchObject({ problem: { code: 'E_KEY_FORMAT' } });
    keyFile('.ssh/id_rsa', keyPair().private);
    expect((await foundKeys()).keys).toHaveLength(1);
  });

  it('selects the agent key that matches --identity, without asking for a passphrase', async () => {
    const [chosen, other] = [keyPair(), keyPair()];
    started(other.private, chosen.private);
    const pub = keyFile('chosen.pub', chosen.public);
    expect(order(await foundKeys(pub), { chosen })).toEqual(['chosen in agent']);
    const locked = keyFile('locked', lockedKey(chosen.private, 'a secret'));
    expect(order(await foundKeys(locked), { chosen })).toEqual(['chosen in agent']);
    expect(terminal.said).toBe('');
    await expect(foundKeys(keyFile('strange.pub', keyPair().public))).rejects.toMatchObject({
      problem: { code: 'E_KEY_FORMAT', message: 'The SSH key is a public key.' },
    });
  });

  it('lists certificates and security keys as unusable', async () => {
    const own = keyFile('.ssh/id_ed25519', keyPair().private);
    const authority = keyFile('authority', keyPair().private);
    execFileSync('sh', [
      '-c',
      `ssh-keygen -y -f ${own} > ${own}.pub; ssh-keygen -q -s ${authority} -I ada ${own}.pub`,
    ]);
    started();
    // Adds the key and its certificate.
    execFileSync('ssh-add', ['-q', own]);
    keyFile('.ssh/id_ed25519_sk', '');
    const { keys, unusableKeyDescriptions } = await foundKeys();
    expect(keys).toMatchObject([{ file: null }]);
    expect(unusableKeyDescriptions).toEqual([
      'the certificate in ssh-agent',
      `the certificate ${own}-cert.pub`,
      `the security key ${own}_sk`,
    ]);
  });

  it('says where it looked when there is no key', async () => {
    await expect(foundKeys()).rejects.toMatchObject({
      problem: {
        code: 'E_NO_KEY',
        message:
          'No SSH key was found: SSH_PRIVATE_KEY is empty, ssh-agent offers no key, and ~/.ssh has no id_ed25519, id_ecdsa or id_rsa.',
        hint: 'Load a key with `ssh-add FILE`, or choose one with `--identity FILE`.',
      },
    });
  });
});
