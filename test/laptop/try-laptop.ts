/** What a person does on a laptop that has Node and git, and no bash. It runs on Linux, macOS and Windows. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { keyPair } from '../sandbox/key-pair.ts';
import { startAgent, startEchoServer } from './ssh-peers.ts';

const isWindows = process.platform === 'win32';

/** Returns a PATH that has git and lacks bash. Git for Windows has such a folder, `cmd`. */
function pathWithOnlyGit(home: string): string {
  const folders = (process.env['PATH'] ?? '').split(delimiter);
  const has = (name: string) => (folder: string) => existsSync(join(folder, name));
  const found = isWindows
    ? folders.filter(has('git.exe')).find(folder => !has('bash.exe')(folder))
    : folders.find(has('git'));
  assert.ok(found, 'git is not on the PATH');
  if (isWindows) return found;
  mkdirSync(join(home, 'bin'));
  symlinkSync(join(found, 'git'), join(home, 'bin/git'));
  return join(home, 'bin');
}

interface Setting {
  readonly cwd?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly input?: string;
}

class Laptop {
  readonly home = realpathSync.native(mkdtempSync(join(tmpdir(), 'laptop-')));
  readonly repository = join(this.home, 'my cluster');
  readonly #env = {
    PATH: pathWithOnlyGit(this.home),
    HOME: this.home,
    USERPROFILE: this.home,
    CI: 'true',
  };
  readonly #program: string;

  constructor(program: string) {
    this.#program = program;
    writeFileSync(join(this.home, '.gitconfig'), '[user]\nname = test\nemail = test@example.com\n');
  }

  /** Runs the program, and returns all that it has printed. @throws if it has another exit code */
  starrocks(words: readonly string[], code = 0, setting: Setting = {}): Promise<string> {
    return this.#run(process.execPath, [this.#program, ...words], code, setting);
  }

  git(...words: readonly string[]): Promise<string> {
    return this.#run('git', words, 0, {});
  }

  #run(
    file: string,
    words: readonly string[],
    code: number,
    { cwd, env, input }: Setting,
  ): Promise<string> {
    return new Promise((resolve, reject) => {
      const options = { cwd: cwd ?? this.repository, env: { ...this.#env, ...env } };
      const child = execFile(file, words, options, (error, stdout, stderr) => {
        const ended = error?.code ?? error?.signal ?? 0;
        if (ended === code) resolve(stdout + stderr);
        else
          reject(
            new Error(
              `${words.join(' ')} ended with ${ended}, and not with ${code}:\n${stdout}${stderr}`,
            ),
          );
      });
      child.stdin?.on('error', () => undefined).end(input);
    });
  }
}

type Tell = (step: string) => void;

async function describeCluster(laptop: Laptop, ssh: string, tell: Tell): Promise<void> {
  tell('init writes a repository below ~, with a space in its name');
  await laptop.starrocks(
    ['init', '~/my cluster', '--name', 'shop', '--hosts', '127.0.1.11', '--yes'],
    0,
    {
      cwd: laptop.home,
    },
  );
  const lines = [
    'cluster: shop',
    'starrocks: { version: 4.1.8 }',
    'master_host: 127.0.1.11',
    'default_replication_num: 1',
    `hosts: [{ address: 127.0.1.11, ssh: ${ssh} }]`,
  ];
  writeFileSync(join(laptop.repository, 'cluster.yaml'), lines.join('\r\n'));
  await laptop.starrocks(['compile']);
  await laptop.git('init', '--quiet');
  await laptop.git('add', '--all');
  await laptop.git('commit', '--quiet', '--message', 'one machine');

  tell('files of the Finder and the Explorer are no change');
  for (const path of ['.DS_Store', 'hosts/.DS_Store', 'hosts/127.0.1.11/desktop.ini'])
    writeFileSync(join(laptop.repository, 'generated', path), '');
  await laptop.starrocks(['compile', '--check']);
  assert.equal(await laptop.git('status', '--porcelain'), '');
}

async function useGit(laptop: Laptop, tell: Tell): Promise<void> {
  tell('review and doctor find git');
  assert.match(await laptop.starrocks(['review']), /changes nothing/);
  // The laptop has no key yet, so doctor asks no machine.
  assert.match(
    await laptop.starrocks(['doctor', '--json'], 2),
    /"check": "all is committed",\s+"level": "ok"/,
  );

  tell('review says that git is missing');
  assert.match(
    await laptop.starrocks(['review'], 1, { env: { PATH: laptop.home } }),
    /E_NOT_INSTALLED.*git/,
  );
}

async function logIn(laptop: Laptop, key: string, tell: Tell): Promise<void> {
  const input = 'grüß dich\n';
  tell('exec logs in with a key below ~, and passes its input on');
  writeFileSync(join(laptop.home, 'key'), key);
  assert.match(
    await laptop.starrocks(['exec', '--identity', '~/key', 'cat'], 0, { input }),
    /11 {2}grüß dich/,
  );

  tell("exec logs in with the system's ssh-agent");
  const socket = isWindows ? String.raw`\\.\pipe\openssh-ssh-agent` : join(laptop.home, 'agent');
  const agent = await startAgent(socket, key);
  const env = isWindows ? {} : { SSH_AUTH_SOCK: socket };
  assert.match(
    await laptop.starrocks(['exec', 'cat'], 0, { env, input }).finally(agent.stop),
    /11 {2}grüß dich/,
  );
}

/**
 * @param program the absolute path of the bundled program
 * @param tell gets the title of each step before it runs
 * @throws at the first step that fails
 */
export async function tryLaptop(program: string, tell: Tell): Promise<void> {
  const key = keyPair().private;
  const laptop = new Laptop(program);
  const { port, hostKey, stop } = await startEchoServer(key);
  try {
    await describeCluster(
      laptop,
      `{ ssh_host: 127.0.0.1, port: ${port}, host_key: "${hostKey}" }`,
      tell,
    );
    await useGit(laptop, tell);
    await logIn(laptop, key, tell);
  } finally {
    stop();
    rmSync(laptop.home, { recursive: true, force: true, maxRetries: 3 });
  }
}
