import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import type { RunOutcome } from '#deploy/report/run-report.ts';
import { program } from '../../program.ts';

/** The Action as a runner starts it, from source. */
function action(
  inputs: Readonly<Record<string, string>>,
  cwd = '.',
): { readonly code: number | null; readonly said: string } {
  const env = Object.fromEntries(
    Object.entries(inputs).map(([name, value]) => [`INPUT_${name.toUpperCase()}`, value]),
  );
  const { status, stdout, stderr } = spawnSync(process.execPath, program(), {
    cwd,
    encoding: 'utf8',
    env: { PATH: process.env['PATH'], ...env },
  });
  return { code: status, said: stdout + stderr };
}

describe('the GitHub Action', () => {
  it('reports a missing input as an error annotation', () => {
    const { code, said } = action({ mode: 'deploy' });
    expect(code, said).toBe(1);
    expect(said, said).toMatch(/^::error.*::.*The input ssh-key is empty: is the secret set/m);
    expect(said).not.toMatch(/^ {4}at /m);
  });

  it('masks a secret input before it does anything else', () => {
    const { said } = action({ mode: 'deploy', 'ssh-key': 'no key at all', generated: '/nowhere' });
    expect(said).toMatch(/^::add-mask::no key at all$/m);
    expect(said).toMatch(/^::error.*E_NO_GENERATED/m);
  });

  it('checks every cluster of a repository, and names both clusters if two claim the same machine', () => {
    const { code, said } = action(
      { mode: 'check' },
      repositoryWith({ production: '192.0.2.1', staging: '192.0.2.1' }),
    );
    expect(code, said).toBe(1);
    for (const [one, other] of [
      ['production', 'staging'],
      ['staging', 'production'],
    ])
      expect(said).toMatch(
        new RegExp(
          `^::error.*file=clusters/${one}/cluster.yaml,line=5.* ${one} \\(.* and ${other} \\(`,
          'm',
        ),
      );
  });

  it('names the cluster in a command of its hint only if the repository has several', () => {
    const inputs = { mode: 'deploy', 'ssh-key': 'no key at all', 'cluster-name': 'staging' };
    const [alone, beside] = [{}, { production: '192.0.2.2' }].map(
      other => action(inputs, repositoryWith({ staging: '192.0.2.1', ...other })).said,
    );
    expect(alone).toMatch(/E_NO_GENERATED.*`npm run compile`/);
    expect(beside).toMatch(/E_NO_GENERATED.*`npm run compile -- --cluster staging`/);
  });
});

/** Returns a folder with clusters of one machine each, none of them compiled. */
function repositoryWith(addressesByName: Readonly<Record<string, string>>): string {
  const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-action-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  mkdirSync(join(folder, '.git'));
  for (const [name, address] of Object.entries(addressesByName)) {
    mkdirSync(join(folder, 'clusters', name), { recursive: true });
    writeFileSync(
      join(folder, 'clusters', name, 'cluster.yaml'),
      `cluster: ${name}\nstarrocks: { version: 4.1.8 }\nmaster_host: ${address}\ndefault_replication_num: 1\nhosts: [${address}]\n`,
    );
  }
  return folder;
}

/** Complete, or this does not compile. */
const outcomes: Readonly<Record<RunOutcome, true>> = {
  superseded: true,
  locked: true,
  converged: true,
  unchanged: true,
  changed: true,
  differs: true,
  draining: true,
  refused: true,
  failed: true,
};

it('action.yml documents every value of the output `outcome`', () => {
  const { outputs } = parse(readFileSync('.github/actions/deploy/action.yml', 'utf8'));
  const named = [...outputs.outcome.description.matchAll(/`([a-z]+)`/g)].map(([, name]) => name);
  // A scheduled job without due steps starts no run, and ends as `idle`.
  expect(named.toSorted()).toEqual([...Object.keys(outcomes), 'idle'].toSorted());
});
