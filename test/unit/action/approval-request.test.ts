import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import {
  approvalOfDryRun,
  approvalRequestLines,
  checkApprovalRequest,
  checkTaskIsApproved,
} from '#deploy/action/approval-request.ts';
import { isReadOnlyVerb, VERB_NAMES } from '#deploy/base/verbs.ts';
import type { ClusterCommandInput } from '#deploy/features/dispatch.ts';
import { encodeApproval } from '#deploy/run/inputs/approval.ts';
import { report } from '../report/sample.ts';

const request = (more: Partial<ClusterCommandInput>) =>
  ({
    mode: 'reboot',
    hosts: [],
    service: '',
    reason: 'why',
    encodedApproval: '',
    dryRun: true,
    ...more,
  }) as ClusterCommandInput;

const withCode = (code: string) =>
  expect.objectContaining({ problem: expect.objectContaining({ code }) });

it('only plan, verify, status, drift, diagnose and logs run on GitHub without an approval', () => {
  expect(VERB_NAMES.filter(isReadOnlyVerb)).toEqual([
    'plan',
    'verify',
    'status',
    'drift',
    'diagnose',
    'logs',
  ]);
});

describe('a request for an approval', () => {
  const before = process.cwd();
  let folder: string;

  beforeAll(() => {
    folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-request-'));
    mkdirSync(join(folder, 'clusters/staging'), { recursive: true });
    writeFileSync(join(folder, 'cluster.yaml'), 'cluster: analytics\n');
    writeFileSync(join(folder, 'clusters/staging/cluster.yaml'), 'cluster: staging\n');
    process.chdir(folder);
  });

  afterAll(() => {
    process.chdir(before);
    rmSync(folder, { recursive: true });
  });

  it('accepts only the exact folder name of its cluster, which selects the GitHub environment with the reviewers', () => {
    for (const name of ['', 'staging']) checkApprovalRequest(request({}), name, {});
    for (const name of ['analytics', ' ', 'staging '])
      expect(() => checkApprovalRequest(request({}), name, {}), name).toThrow(withCode('E_INPUT'));
  });

  it('is refused unless it is a dry run', () => {
    expect(() => checkApprovalRequest(request({ dryRun: false }), '', {})).toThrow(
      withCode('E_INPUT'),
    );
  });

  it('is refused without a reason', () => {
    expect(() => checkApprovalRequest(request({ reason: ' ' }), '', {})).toThrow(
      withCode('E_NO_REASON'),
    );
  });

  it('shows the whole shell command to the reviewer, with long lines wrapped and control characters escaped', () => {
    const command = `apt-get -y upgrade${' '.repeat(3000)}; echo \`\`\` \u202e\r the end`;
    const lines = approvalRequestLines(request({ beforeRebootCommand: command }), 'ada');
    const fenced = lines.slice(lines.indexOf('````sh') + 1, lines.lastIndexOf('````'));
    expect(fenced.join('')).toBe(command.replace('\u202e\r', '\\u202e\\x0d'));
    expect(Math.max(...fenced.map(line => line.length))).toBe(100);
  });
});

describe('an approved restore', () => {
  const dryRun = (backup: string) =>
    report({
      mode: 'restore',
      outcome: 'differs',
      approval: null,
      headline: `would restore sales from the backup ${backup}`,
    });
  const approved = encodeApproval(approvalOfDryRun(dryRun('20261224T012300Z')));
  const check = (newest: string) =>
    checkTaskIsApproved(
      request({ mode: 'restore', dryRun: false, encodedApproval: approved }),
      async input => {
        expect(input.dryRun).toBe(true);
        return dryRun(newest);
      },
    );

  it('starts if it would still restore the backup that the reviewer saw', async () => {
    await expect(check('20261224T012300Z')).resolves.toBeUndefined();
  });

  it('is refused if a newer backup has appeared since the approval', async () => {
    await expect(check('20261225T012300Z')).rejects.toEqual(withCode('E_NOT_APPROVED'));
  });
});
