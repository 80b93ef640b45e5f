import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  chmodSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createInterface } from 'node:readline';
import { afterAll, afterEach, beforeEach, describe, expect, it } from 'vitest';
import { bundledCompiler, Project, snapshot } from './disk.ts';

const compiler = bundledCompiler();
let project: Project;

beforeEach(() => {
  project = new Project(compiler.path);
});
afterEach(() => project.remove());
afterAll(() => compiler.remove());

const tree = () => snapshot(project.path('generated'));

describe('npm run compile', () => {
  it('warns of a cluster file that it does not read because of its name', () => {
    mkdirSync(project.path('clusters/staging'), { recursive: true });
    project.write('clusters/staging/cluster.yaml.txt', project.read('cluster.yaml'));
    const { code, stderr } = project.run();
    expect([code, stderr]).toEqual([
      0,
      expect.stringContaining('clusters/staging/cluster.yaml.txt is not read.'),
    ]);
  });

  it('writes generated/, lists the new files, and leaves no temporary files', () => {
    expect(project.run()).toEqual({
      code: 0,
      signal: null,
      stdout: `generated:
  + .gitattributes
  + .gitignore
  + README.md
  + cluster.json
  + digests.txt
  + firewall.nft
  + hosts/192.168.1.10/ (10 files)
  + hosts/192.168.1.11/ (10 files)
  + monitoring/ (5 files)
compiled for 2 machines of analytics
`,
      stderr: expect.stringContaining('warning[W_FOLLOWERS_EVEN]'),
    });
    expect(
      statSync(project.path('generated/hosts/192.168.1.10/run/bin/fe-entrypoint.sh')).mode & 0o777,
    ).toBe(0o755);
    expect(readdirSync(project.root).sort()).toEqual(['cluster.yaml', 'generated']);
  });

  it('touches nothing when nothing changed', () => {
    project.run();
    const before = statSync(project.path('generated')).ino;
    expect(project.run().stdout).toBe('generated is up to date: 2 machines of analytics\n');
    expect(statSync(project.path('generated')).ino).toBe(before);
  });

  it('lists the added and the removed machines', () => {
    project.run();
    project.hosts(['192.168.1.10', '192.168.1.12']);
    expect(project.run().stdout.split('\n').slice(0, 8)).toEqual([
      'generated:',
      '  ~ README.md',
      '  ~ cluster.json',
      '  ~ digests.txt',
      '  ~ firewall.nft',
      '  - hosts/192.168.1.11/ (10 files)',
      '  + hosts/192.168.1.12/ (10 files)',
      '  ~ monitoring/targets.yml',
    ]);
    expect(readdirSync(project.path('generated/hosts')).sort()).toEqual([
      '192.168.1.10',
      '192.168.1.12',
    ]);
  });

  it('survives a closed output pipe (`| head`) and keeps its exit code', async () => {
    const child = spawn(process.execPath, [compiler.path, 'compile', '--check'], {
      cwd: project.root,
    });
    child.stdout.destroy();
    let complaint = '';
    child.stderr.on('data', chunk => (complaint += chunk));
    expect(await once(child, 'close')).toEqual([2, null]);
    expect(complaint).not.toContain('EPIPE');
  });

  it('compiles the file given with --cluster into the folder given with --out', () => {
    renameSync(project.path('cluster.yaml'), project.path('other.yaml'));
    expect(project.run(['compile', '--cluster', 'other.yaml', '--out', 'out']).code).toBe(0);
    expect(snapshot(project.path('out'))).toHaveProperty(['hosts/192.168.1.10/app.env']);
  });

  it('leaves generated/ unchanged if cluster.yaml is invalid, and shows the position of the error', () => {
    project.run();
    const before = tree();
    project.write(
      'cluster.yaml',
      project.read('cluster.yaml').replace('master_host:', 'masterhost:'),
    );
    const { code, stdout, stderr } = project.run();
    expect([code, stdout]).toEqual([1, '']);
    expect(stderr).toMatch(/error\[E_[A-Z_]+\][\s\S]*--> cluster.yaml:3:1\n/);
    expect(tree()).toEqual(before);
  });

  it('gives diagnostics as JSON, and nothing else on standard output', () => {
    expect(
      JSON.parse(project.run(['--json']).stdout).diagnostics.map(
        ({ code }: { code: string }) => code,
      ),
    ).toContain('W_FOLLOWERS_EVEN');
    project.write('generated/hosts/192.168.1.10/app.env', 'X=1\n');
    const { code, stdout, stderr } = project.run(['--check', '--json']);
    expect(code).toBe(2);
    expect(Object.keys(JSON.parse(stdout))).toEqual(['diagnostics']);
    expect(stderr).toContain('app.env was edited by hand');
  });

  it('reports errors as annotations on cluster.yaml inside GitHub Actions', () => {
    project.hosts(['192.168.1.10', '192.168.1.10']);
    const { code, stdout } = project.run([], { GITHUB_ACTIONS: 'true' });
    expect(code).toBe(1);
    expect(stdout).toMatch(
      /^::error file=cluster.yaml,line=7,endLine=7,col=5,.*E_ADDRESS_DUPLICATE/m,
    );
  });

  it('says what to do when there is no cluster file', () => {
    rmSync(project.path('cluster.yaml'));
    expect(project.run()).toMatchSnapshot({ code: 1 });
  });

  it('shows an unresolved merge in cluster.json at its line, and writes nothing', () => {
    project.run();
    const json = project
      .read('generated/cluster.json')
      .replace('  "version"', '<<<<<<< HEAD\n  "version"');
    project.write('generated/cluster.json', json);
    const { code, stderr } = project.run();
    expect(code).toBe(1);
    expect(stderr).toContain('error[E_PREVIOUS]');
    expect(stderr).toContain('--> generated/cluster.json:4:1\n');
    expect(stderr).toContain('4 | <<<<<<< HEAD');
    expect(project.read('generated/cluster.json')).toBe(json);
  });

  it('keeps files and symlinks in generated/ that it did not write, and warns about them', () => {
    project.run();
    const binary = Buffer.from([0, 255, 254, 10]);
    writeFileSync(project.path('generated/hosts/192.168.1.11/notes.bin'), binary);
    symlinkSync('/nowhere', project.path('generated/link'));
    project.hosts(['192.168.1.10', '192.168.1.12']);
    const { code, stderr } = project.run();
    expect(code).toBe(0);
    expect(stderr).toContain(
      'warning: the compiler did not write generated/hosts/192.168.1.11/notes.bin, generated/link. They stay for now: move them out of generated.\n',
    );
    expect(snapshot(project.path('generated/hosts/192.168.1.11'))).toEqual({
      'notes.bin': `- ${binary.toString('latin1')}`,
    });
    expect(tree()).toMatchObject({ link: '-> /nowhere' });
  });

  it('refuses to write over a file that it did not write', () => {
    mkdirSync(project.path('docs'));
    project.write('docs/README.md', 'Mine.\n');
    const { code, stderr } = project.run(['--out', 'docs']);
    expect(code).toBe(1);
    expect(stderr).toContain(
      'error: docs/README.md is in the way: the compiler writes there, but did not write this file.',
    );
    expect(snapshot(project.path('docs'))).toEqual({ 'README.md': '- Mine.\n' });
  });

  it.each(['.', '..', '/'])('refuses to replace %j, which holds more than compiled files', out => {
    const before = snapshot(project.root);
    expect(project.run(['--out', out])).toMatchSnapshot({ code: 1 });
    expect(snapshot(project.root)).toEqual(before);
  });

  it('replaces the folder that a link leads to, and not the link', () => {
    mkdirSync(project.path('elsewhere'));
    symlinkSync('elsewhere', project.path('generated'));
    expect(project.run().code).toBe(0);
    expect(snapshot(project.path('elsewhere'))).toHaveProperty(['cluster.json']);
    expect(snapshot(project.root)).toMatchObject({ generated: '-> elsewhere' });
  });

  it('compiles again whenever the file is saved, as long as --watch runs', async () => {
    const child = spawn(process.execPath, [compiler.path, '--watch'], { cwd: project.root });
    try {
      for await (const line of createInterface({ input: child.stdout })) {
        if (line.startsWith('compiled for 2'))
          project.hosts(['192.168.1.10', '192.168.1.11', '192.168.1.12']);
        if (line.startsWith('compiled for 3')) break;
      }
    } finally {
      const closed = once(child, 'close');
      child.kill();
      await closed;
    }
    expect(tree()).toHaveProperty(['hosts/192.168.1.12/app.env']);
  });
});

describe('npm run compile -- --check', () => {
  it('exits with 0 right after a compile', () => {
    project.run();
    expect(project.run(['--check'])).toMatchObject({ code: 0, stdout: '' });
  });

  it('names every edited, missing or foreign file, shows the diff, and changes nothing', () => {
    project.run();
    const folder = 'generated/hosts/192.168.1.10';
    project.write(
      `${folder}/app.env`,
      project.read(`${folder}/app.env`).replace('127.0.0.1', '10.0.0.9'),
    );
    rmSync(project.path(`${folder}/.env`));
    chmodSync(project.path(`${folder}/run/bin/fe-entrypoint.sh`), 0o644);
    project.write(`${folder}/strange.txt`, 'x');
    const before = tree();
    const { code, stdout } = project.run(['--check']);
    expect(code).toBe(2);
    expect(stdout).toContain(`${folder}/app.env was edited by hand\n`);
    expect(stdout).toContain('\n-KAFKA_HOST=10.0.0.9\n+KAFKA_HOST=127.0.0.1\n');
    expect(stdout).toContain(`${folder}/.env is missing\n`);
    expect(stdout).not.toContain('fe-entrypoint.sh');
    expect(stdout).toContain(`${folder}/strange.txt was not written by the compiler\n`);
    expect(stdout).toContain(
      'generated is stale: 3 files.\nRun `npm run compile` and commit the result',
    );
    expect(tree()).toEqual(before);
  });

  it('sees a change of the cluster file that nobody compiled', () => {
    project.run();
    project.hosts(['192.168.1.10']);
    const { code, stdout } = project.run(['--check']);
    expect(code).toBe(2);
    expect(stdout).toContain(
      'generated/hosts/192.168.1.11/app.env belongs to a machine that is no longer in the cluster file\n',
    );
  });

  it('exits with 2 and reports every file as stale if generated/ does not exist', () => {
    const { code, stdout } = project.run(['--check']);
    expect(code).toBe(2);
    expect(stdout).toContain('generated is stale: 31 files.');
    expect(tree()).toBeNull();
  });
});

describe('npm run import', () => {
  const machine = (name: string, address: string, master = '192.168.1.10'): string => {
    mkdirSync(project.path(name));
    project.write(`${name}/app.env`, `MASTER_HOST=${master}\nLOCAL_HOST=${address}\n`);
    project.write(`${name}/starrocks-fe.env`, 'HTTP_PORT=18030\n');
    project.write(`${name}/starrocks-be.env`, `HOST_IP=${address}\n`);
    return `${name}/app.env`;
  };

  it('writes a cluster.yaml that compiles, from app.env files and what lies beside them', () => {
    rmSync(project.path('cluster.yaml'));
    const files = ['10', '11', '12'].map(last => machine(`h${last}`, `192.168.1.${last}`));
    expect(project.run(['import', ...files])).toMatchSnapshot({ code: 0 });
    // StarRocks' own `mem_limit` leaves little for the FE.
    const { code, stderr } = project.run();
    expect([code, stderr.match(/\b[EW]_[A-Z_]+/g)]).toEqual([0, ['W_MEMORY_SHARED']]);
    expect(project.read('generated/hosts/192.168.1.12/starrocks-fe.env')).toContain(
      'HTTP_PORT=18030\n',
    );
  });

  it('writes over an existing file only with --force', () => {
    const files = ['10', '11', '12'].map(last => machine(`h${last}`, `192.168.1.${last}`));
    const before = project.read('cluster.yaml');
    expect(project.run(['import', ...files])).toMatchSnapshot({ code: 1 });
    expect(project.read('cluster.yaml')).toBe(before);
    const printed = project.run(['import', ...files, '--out', '-']).stdout;
    expect(printed).toContain('http_port: 18030');
    expect(project.read('cluster.yaml')).toBe(before);
    expect(project.run(['import', ...files, '--force']).code).toBe(0);
    // Outside a repository, the file names the schema that `init` will write.
    expect(project.read('cluster.yaml')).toBe(
      printed.replaceAll('./compiler/', './.github/actions/deploy/'),
    );
  });

  it('writes the StarRocks version given with --version', () => {
    const files = ['10', '11', '12'].map(last => machine(`h${last}`, `192.168.1.${last}`));
    const told = project.run(['import', ...files, '--version', '3.5.2', '--out', '-']).stdout;
    expect(told).toContain('version: 3.5.2');
    expect(told).not.toContain('StarRocks version that');
  });

  it('refuses files that disagree, and writes nothing', () => {
    const files = [machine('h1', '192.168.1.10'), machine('h2', '192.168.1.11', '192.168.1.11')];
    const { code, stderr } = project.run(['import', ...files, '--force']);
    expect(code).toBe(1);
    expect(stderr).toBe(
      'error: h1/app.env and h2/app.env disagree: MASTER_HOST is 192.168.1.10 in h1/app.env, and MASTER_HOST is 192.168.1.11 in h2/app.env.\n',
    );
    expect(project.read('cluster.yaml')).toContain('cluster: analytics');
  });

  it('reads a folder of UTF-16 env files from Windows, and names the files that it did not read', () => {
    mkdirSync(project.path('h1'));
    const utf16 = (text: string) =>
      Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le');
    const env = 'DEFAULT_REPLICATION_NUM=1\nMASTER_HOST=192.168.1.10\nLOCAL_HOST=192.168.1.10\n';
    writeFileSync(project.path('h1/app.env'), utf16(env));
    writeFileSync(project.path('h1/Starrocks-BE.env.txt'), utf16('BE_PORT=19060\n'));
    project.write('h1/starrocks-fe.env', 'HTTP_PORT=8030\n');
    project.write('h1/starrocks-fe.env.txt', 'HTTP_PORT=18030\n');
    project.write('h1/fe.conf', 'qe_max_connection = 4096\n');
    const { stdout, stderr } = project.run(['import', 'h1', '--out', '-']);
    expect(stdout).toContain('ports:\n      be_port: 19060\n');
    expect(stdout).not.toContain('http_port');
    const lines = stderr.trimEnd().split('\n');
    expect([lines[0], lines.at(-1)]).toEqual([
      '  192.168.1.10  bootstrap FE (h1/starrocks-fe.env), BE (h1/Starrocks-BE.env.txt)',
      'warning: h1: not read: fe.conf, starrocks-fe.env.txt.',
    ]);
  });

  it('says which file cannot be read', () => {
    expect(project.run(['import', 'h1/app.env'])).toMatchSnapshot({ code: 1 });
  });
});

it.each(['geheim', '"a: #b"', '"it\'s"'])(
  'a secret %s in be_env is only a warning if generated/ has it already, and an error if it is new',
  value => {
    const declare = (name: string) => {
      project.hosts(['192.168.1.10', '192.168.1.11']);
      appendFileSync(project.path('cluster.yaml'), `defaults: { be_env: { ${name}: ${value} } }\n`);
    };
    // As an earlier release wrote it.
    declare('GREETING');
    project.run();
    const compose = project.path('generated/hosts/192.168.1.10/docker-compose.yml');
    writeFileSync(compose, readFileSync(compose, 'utf8').replace('GREETING', 'DB_PASSWORD'));
    declare('OTHER_PASSWORD');
    expect(project.run()).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('error[E_CONF_SECRET]'),
    });
    declare('DB_PASSWORD');
    expect(project.run()).toMatchObject({
      code: 0,
      stderr: expect.stringContaining('warning[W_CONF_SECRET]'),
    });
  },
);

it.each([
  ['cn/cn.conf', 'cn: { be_conf: { LINE } }'],
  ['be-1/be.conf', 'be: { instances: [{}, { be_conf: { LINE } }] }'],
])('a secret in be_conf is only a warning if the generated %s has it already', (file, keys) => {
  const declare = (name: string): void => {
    project.hosts(['192.168.1.10']);
    appendFileSync(
      project.path('cluster.yaml'),
      `defaults: { ${keys.replace('LINE', `${name}: a`)} }\n`,
    );
  };
  declare('greeting');
  project.run();
  declare('ldap_password');
  expect(project.run()).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('error[E_CONF_SECRET]'),
  });
  // As an earlier release wrote it.
  const conf = `generated/hosts/192.168.1.10/conf/${file}`;
  project.write(conf, project.read(conf).replace('greeting', 'ldap_password'));
  expect(project.run()).toMatchObject({
    code: 0,
    stderr: expect.stringContaining('warning[W_CONF_SECRET]'),
  });
});
