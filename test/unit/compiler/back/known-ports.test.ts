import { execFileSync } from 'node:child_process';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { bundledCompiler, Project } from './disk.ts';

const compiler = bundledCompiler();
let project: Project;

const git = (...words: string[]): void =>
  void execFileSync('git', ['-c', 'user.name=ada', '-c', 'user.email=ada@example.org', ...words], {
    cwd: project.root,
    stdio: 'pipe',
  });
const commit = (message: string): void => {
  git('add', '-A');
  git('commit', '-q', '--no-gpg-sign', '-m', message);
};
const declare = (ports: string, to = project): void =>
  to.write(
    'cluster.yaml',
    `cluster: a\nstarrocks: { version: 4.1.8 }\nmaster_host: 192.0.2.1\n${ports}hosts: [192.0.2.1, 192.0.2.2, 192.0.2.3]\n`,
  );
const compiled = (of = project): { fe: number; be: number } => {
  expect(of.run().code).toBe(0);
  const { fe_ports, hosts } = JSON.parse(of.read('generated/cluster.json'));
  return { fe: fe_ports.query_port, be: hosts[0].be[0].ports.be_http_port };
};
const OTHERS = 'defaults: { ports: { query_port: 9031, be_http_port: 8051 } }\n';

beforeAll(() => {
  project = new Project(compiler.path, []);
  declare('');
  expect(compiled()).toEqual({ fe: 9030, be: 8040 });
  git('init', '-q', '-b', 'main');
  commit('three machines');
});
afterAll(() => {
  project.remove();
  compiler.remove();
});

it('an uncommitted port returns to its default when its line is removed from cluster.yaml', () => {
  declare(OTHERS);
  expect(compiled()).toEqual({ fe: 9031, be: 8051 });
  declare('');
  expect(project.run(['--check']).code).toBe(2);
  expect(compiled()).toEqual({ fe: 9030, be: 8040 });
});

it('a port removed from cluster.yaml returns to its default before the first commit, and without git', () => {
  const draft = new Project(compiler.path, []);
  const tries = () => {
    declare(OTHERS, draft);
    expect(compiled(draft)).toEqual({ fe: 9031, be: 8051 });
    declare('', draft);
    expect(compiled(draft)).toEqual({ fe: 9030, be: 8040 });
  };
  tries();
  execFileSync('git', ['init', '-q'], { cwd: draft.root });
  tries();
  draft.remove();
});

it('a port removed from cluster.yaml returns to its default if it was committed only on a branch', () => {
  git('update-ref', 'refs/remotes/origin/main', 'main');
  git('symbolic-ref', 'refs/remotes/origin/HEAD', 'refs/remotes/origin/main');
  git('checkout', '-q', '-b', 'other-ports');
  declare(OTHERS);
  compiled();
  commit('other ports');
  declare('');
  expect(compiled()).toEqual({ fe: 9030, be: 8040 });
  git('checkout', '-q', '-f', 'main');
});

it('a port committed only on a branch returns to its default when removed, even without origin/HEAD', () => {
  git('symbolic-ref', '--delete', 'refs/remotes/origin/HEAD');
  git('checkout', '-q', 'other-ports');
  declare('');
  expect(compiled()).toEqual({ fe: 9030, be: 8040 });
  git('checkout', '-q', '-f', 'main');
});

it('a port committed only on a branch returns to its default when removed, even if nothing was ever pushed', () => {
  git('update-ref', '-d', 'refs/remotes/origin/main');
  git('checkout', '-q', 'other-ports');
  declare('');
  expect(compiled()).toEqual({ fe: 9030, be: 8040 });
  git('checkout', '-q', '-f', 'main');
});

it('a port committed on main is kept when removed from cluster.yaml, because nodes may be using it', () => {
  declare(OTHERS);
  compiled();
  commit('other ports');
  git('update-ref', 'refs/remotes/origin/main', 'main');
  declare('');
  expect(compiled()).toEqual({ fe: 9031, be: 8051 });
});
