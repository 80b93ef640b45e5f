import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { deployKeyCommand, gitHubSetupSteps } from '#deploy/cli/github-setup/commands.ts';
import { shBlock } from '../../check/examples.ts';
import { paste, SHELLS } from '../base/paste.ts';
import { side, three, yaml } from '../planner/review/sides.ts';

const behindBastion = side(
  yaml(
    three,
    'defaults: { ssh: { bastion: { host: bastion.example, user: jump, port: 2222 } } }\n',
  ),
).json;
const steps = gitHubSetupSteps('starrocks', [
  'STARROCKS_PASSWORD',
  'BACKUP_ACCESS_KEY',
  'BACKUP_SECRET_KEY',
]);

describe('the `gh` commands that are printed for the first setup', () => {
  it('name every secret and variable that the workflows need from the beginning', () => {
    const texts = readdirSync('.github/workflows').map(name =>
      readFileSync(join('.github/workflows', name), 'utf8'),
    );
    const used = new Set(
      texts.flatMap(text =>
        [...text.matchAll(/\b(?:secrets|vars)\.(\w+)/g)].map(match => match[1]),
      ),
    );
    const nightly = ['STARROCKS_NIGHTLY', 'STARROCKS_NIGHTLY_LAPTOPS'];
    const ofAnotherCluster = [
      'RESTORE_ACCESS_KEY',
      'RESTORE_ENDPOINT',
      'RESTORE_REGION',
      'RESTORE_SECRET_KEY',
    ];
    expect([...used].sort()).toEqual([
      'BACKUP_ACCESS_KEY',
      'BACKUP_SECRET_KEY',
      ...ofAnotherCluster,
      'SSH_PASSPHRASE',
      'SSH_PRIVATE_KEY',
      ...nightly,
      'STARROCKS_PASSWORD',
      'STARROCKS_PASSWORD_NEW',
      'STARROCKS_PULL_REQUEST_RUNNER',
      'STARROCKS_RUNNER',
    ]);
    // One is there only while root's password changes, a key of its own has no passphrase, and no cluster
    // needs this project's nightly tests.
    for (const name of [
      'STARROCKS_PASSWORD_NEW',
      'SSH_PASSPHRASE',
      ...nightly,
      ...ofAnotherCluster,
    ])
      used.delete(name);
    for (const name of used) expect(steps.join('\n')).toContain(` set ${name} `);
  });

  it.each(SHELLS)('pass through %s unchanged, including brackets and braces', shell => {
    const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-gh-'));
    try {
      mkdirSync(join(folder, '.ssh'));
      mkdirSync(join(folder, '.github'));
      const script =
        '#!/bin/sh\n[ "$2" != user ] || { echo 42; exit; }\nprintf "<%s>" "$@" >>said; echo >>said\n[ "$5" != --input ] || cat >/dev/null\n';
      for (const name of ['gh', 'npm', 'ssh-copy-id'])
        writeFileSync(join(folder, name), script, { mode: 0o755 });
      const said = join(folder, 'said');
      const lines = [
        ...steps.filter(line => line.startsWith('  ')),
        deployKeyCommand(null, behindBastion),
      ];
      expect(paste(shell, lines, folder)).toBe('');
      expect(readFileSync(said, 'utf8').replaceAll(folder, '~').trim().split('\n')).toEqual([
        '<run><compile>',
        '<api><-X><PUT><repos/{owner}/{repo}/environments/starrocks><-F><deployment_branch_policy[protected_branches]=false><-F><deployment_branch_policy[custom_branch_policies]=true>',
        '<api><-X><POST><repos/{owner}/{repo}/environments/starrocks/deployment-branch-policies><-f><name=main>',
        '<api><-X><POST><repos/{owner}/{repo}/rulesets><--input><->',
        '<api><-X><POST><repos/{owner}/{repo}/rulesets><--input><->',
        '<api><-X><PUT><repos/{owner}/{repo}/actions/permissions/workflow><-F><can_approve_pull_request_reviews=true>',
        '<api><-X><PUT><repos/{owner}/{repo}/environments/starrocks-approval><-F><reviewers[][type]=User><-F><reviewers[][id]=42>',
        '<variable><set><STARROCKS_RUNNER><--body><starrocks>',
        '<variable><set><STARROCKS_PULL_REQUEST_RUNNER><--body><LABEL>',
        ...['STARROCKS_PASSWORD', 'BACKUP_ACCESS_KEY', 'BACKUP_SECRET_KEY'].map(
          name => `<secret><set><${name}><--env><starrocks>`,
        ),
        '<-f><-i><~/.ssh/starrocks-deploy.pub><USER@MACHINE>',
        '<secret><set><SSH_PRIVATE_KEY><--env><starrocks>',
        '<-f><-i><~/.ssh/analytics-deploy.pub><-p><2222><jump@bastion.example>',
        ...three.map(
          host =>
            `<-f><-i><~/.ssh/analytics-deploy.pub><-p><22><-o><ProxyJump=jump@bastion.example:2222><root@${host}>`,
        ),
        '<secret><set><SSH_PRIVATE_KEY>',
      ]);
      expect(readFileSync(join(folder, '.ssh/analytics-deploy.pub'), 'utf8')).toMatch(
        /^ssh-ed25519 /,
      );
    } finally {
      rmSync(folder, { recursive: true });
    }
  });
});

it("the manual's runner script registers a new runner each time, and keeps the token out of the container", () => {
  const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-runner-'));
  try {
    const tools = {
      runner: shBlock('github.md', '#!/bin/sh'),
      gh: '#!/bin/sh\n[ "$GH_TOKEN" = valid ] && echo "gh $*" >>said && echo "config-of-$4"',
      docker:
        '#!/bin/sh\n[ "$1" = pull ] || echo "docker $* with $ACTIONS_RUNNER_INPUT_JITCONFIG" >>said',
    };
    for (const [name, text] of Object.entries(tools))
      writeFileSync(join(folder, name), text, { mode: 0o755 });
    const start = (GH_TOKEN: string) => {
      const env = { PATH: `${folder}:${process.env['PATH']}`, GH_REPO: 'acme/infra', GH_TOKEN };
      return spawnSync(join(folder, 'runner'), { cwd: folder, env }).status;
    };
    expect([start('valid'), start('valid'), start('expired')]).toEqual([0, 0, 1]);
    const said = readFileSync(join(folder, 'said'), 'utf8').trim().split('\n');
    const names = [...new Set(said.map(line => /name=\S+/.exec(line)?.[0]))];
    expect(names).toHaveLength(2);
    expect(said).toEqual(
      names.flatMap(name => [
        `gh api repos/acme/infra/actions/runners/generate-jitconfig -f ${name} -F runner_group_id=1 -f labels[]=starrocks --jq .encoded_jit_config`,
        `docker run --rm --env ACTIONS_RUNNER_INPUT_JITCONFIG ghcr.io/actions/actions-runner:latest ./run.sh with config-of-${name}`,
      ]),
    );
  } finally {
    rmSync(folder, { recursive: true });
  }
});
