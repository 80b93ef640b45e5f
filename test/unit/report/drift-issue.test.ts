import { describe, expect, it } from 'vitest';
import { driftIssue, driftIssueHtmlMarker } from '#deploy/report/drift-issue.ts';
import { hostileTexts } from '../planner/review/hostile.ts';
import { hostile, report } from './sample.ts';

const clean = report({ mode: 'drift', outcome: 'converged', steps: [], hosts: [] });
const stopped = (host: string) => ({
  title: `start starrocks-be on ${host}`,
  host,
  service: 'starrocks-be',
  reason: 'its container has exited',
  outcome: 'planned' as const,
  started: null,
  ended: null,
});
const drifted = (...hosts: string[]) =>
  report({ mode: 'drift', outcome: 'differs', hosts: [], steps: hosts.map(stopped) });

describe('the GitHub issue that reports drift', () => {
  it('is not opened when nothing differs', () => {
    expect(driftIssue(clean, null, '2026-01-01T00:00:00.000Z')).toBeNull();
  });

  describe('for a cluster that matches cluster.yaml', () => {
    const now = '2026-01-01T00:00:00.000Z';
    const finding = {
      severity: 'warning',
      node: '10.0.0.1/starrocks-fe',
      expected: 'room',
      hint: 'Act.',
    } as const;
    const scarce = {
      ...finding,
      kind: 'heap',
      found: 'The FE has 300 of 4096 MiB of its heap left.',
      health: 'warn',
    } as const;
    const unread = {
      ...finding,
      kind: 'health-unread',
      found: 'Could not read its metrics.',
      health: 'unknown',
    } as const;
    const open = driftIssue({ ...clean, findings: [scarce] }, null, now);

    it('opens on a health warning about the FE heap, and says how much heap is left', () => {
      expect(open?.title).toBe('analytics needs attention');
      expect(open?.body).toContain('heap: The FE has 300 of 4096 MiB of its heap left.');
    });

    it.each([unread, { ...finding, kind: 'settings-unread', found: 'none' } as const])(
      'stays open and marks nothing resolved on a $kind finding, but does not open for that finding alone',
      one => {
        const blind = { ...clean, findings: [one] };
        expect(driftIssue(blind, open?.body ?? '', now)?.body).toContain(one.kind);
        expect(driftIssue(blind, open?.body ?? '', now)?.body).not.toContain('Gone');
        expect(driftIssue(blind, null, now)).toBeNull();
      },
    );

    it('closes when the warning has ended', () => {
      expect(driftIssue(clean, open?.body ?? '', now)).toBeNull();
    });
  });

  it('keeps the date each difference was first seen, marks new ones, and strikes out resolved ones', () => {
    const first = driftIssue(drifted('10.0.0.1', '10.0.0.2'), null, '2026-01-01T00:00:00.000Z');
    const second = driftIssue(
      drifted('10.0.0.2', '10.0.0.3'),
      first?.body ?? '',
      '2026-01-02T00:00:00.000Z',
    );
    const rows = second?.body
      .split('\n')
      .filter(line => line.startsWith('| ') && line.includes('a deploy would'));
    expect(rows).toEqual([
      '| 10.0.0.2 | a deploy would start starrocks-be on 10.0.0.2: its container has exited | 2026-01-01 00:00 |',
      '| 🆕 10.0.0.3 | a deploy would start starrocks-be on 10.0.0.3: its container has exited | 2026-01-02 00:00 |',
    ]);
    expect(second?.body).toContain('~~10.0.0.1 a deploy would start starrocks-be on 10.0.0.1');
  });

  it('proposes a deploy only where a deploy would do something', () => {
    const body = (one: Parameters<typeof driftIssue>[0]) =>
      driftIssue(one, null, '2026-01-01T00:00:00.000Z')?.body;
    expect(body(drifted('10.0.0.1'))).toContain('with verb `deploy`');
    const away = {
      code: 'E_UNREACHABLE' as const,
      host: '10.0.0.9',
      step: null,
      message: 'no route to host',
      hint: 'Start it.',
    };
    const alone = body(
      report({ mode: 'drift', outcome: 'differs', steps: [], hosts: [], problems: [away] }),
    );
    expect(alone).toContain('A deploy alone fixes none of this.');
    expect(alone).not.toContain('verb `deploy`');
  });

  it('does not open for a dead node on a machine in maintenance, and never lists that machine', () => {
    const resting = {
      kind: 'dead' as const,
      severity: 'warning' as const,
      node: '10.0.0.9/starrocks-be',
      expected: 'Alive true',
      found: 'Alive false',
      hint: 'End the maintenance.',
    };
    const alone = report({
      mode: 'drift',
      outcome: 'converged',
      steps: [],
      hosts: [],
      findings: [resting],
    });
    expect(driftIssue(alone, null, '2026-01-01T00:00:00.000Z')).toBeNull();
    const both = { ...drifted('10.0.0.1'), findings: [resting] };
    expect(driftIssue(both, null, '2026-01-01T00:00:00.000Z')?.body).not.toContain('10.0.0.9');
  });

  it('treats a finding whose numbers change as the same finding, and shows the newest numbers', () => {
    const drains = (left: number) =>
      report({
        mode: 'drift',
        outcome: 'draining',
        hosts: [],
        steps: [{ ...stopped('10.0.0.1'), reason: `${left} reasons` }],
        findings: [
          {
            kind: 'draining',
            severity: 'warning',
            node: '10.0.0.8:9050',
            expected: 'no tablet',
            found: `${left} tablets left`,
            hint: 'Wait.',
          },
        ],
      });
    const first = driftIssue(drains(120), null, '2026-01-01T00:00:00.000Z');
    const second =
      driftIssue(drains(12), first?.body ?? '', '2026-01-02T00:00:00.000Z')?.body ?? '';
    expect(second).toContain(
      '| 10.0.0.8:9050 | draining: expected no tablet, found 12 tablets left. Wait. | 2026-01-01 00:00 |',
    );
    expect(second).not.toMatch(/🆕|Gone since|120 /);
  });

  it("tracks 600 differences within GitHub's size limit, and still marks the new and the resolved one", () => {
    const many = (from: number) =>
      drifted(
        ...Array.from({ length: 600 }, (_, at) => `10.0.${(from + at) >> 8}.${(from + at) & 255}`),
      );
    const first = driftIssue(many(0), null, '2026-01-01T00:00:00.000Z')?.body ?? '';
    const second = driftIssue(many(1), first, '2026-01-02T00:00:00.000Z')?.body ?? '';
    expect(Math.max(first.length, second.length)).toBeLessThanOrEqual(65_536);
    expect(second.match(/~~/g)?.length).toBe(2);
    expect(second).toContain('~~10.0.0.0 a deploy would start starrocks-be on 10.0.0.0~~');
    const shown = second
      .split('\n')
      .filter(line => line.startsWith('| ') && line.includes('a deploy would'));
    expect(shown.length).toBeLessThan(4);
    expect(shown[0]).toMatch(
      /^\| 10\.0\.0\.1&#8288;–&#8288;255, .+ \| a deploy would start starrocks-be: .+ 2026-01-01/,
    );
    expect(shown.at(-1)).toMatch(/^\| 🆕 10\.0\.2\.88 \| .+ 2026-01-02/);
  });

  it('lists a difference as new, without failing, when the state stored in the issue is corrupt', () => {
    const spoilt = (
      driftIssue(drifted('10.0.0.1'), null, '2026-01-01T00:00:00.000Z')?.body ?? ''
    ).replace(/seen [^ ]+/, `seen ${Buffer.from('nonsense').toString('base64')}`);
    expect(driftIssue(drifted('10.0.0.1'), spoilt, '2026-01-02T00:00:00.000Z')?.body).toContain(
      '🆕 10.0.0.1',
    );
  });

  it('links to the workflow run that checked for drift', () => {
    const run = 'https://github.com/acme/infra/actions/runs/42';
    const body = driftIssue(
      { ...drifted('10.0.0.1'), run },
      null,
      '2026-01-01T00:00:00.000Z',
    )?.body;
    expect(body).toContain(`, run [42](${run}).</sub>`);
  });

  it('lists each problem of one machine in its own row, and tracks it by its error code', () => {
    const of = (...codes: ('E_UNDECLARED' | 'E_UNREACHABLE')[]) =>
      report({
        mode: 'drift',
        steps: [],
        findings: [],
        hosts: [{ address: '10.0.0.9', outcome: 'failed', why: 'the first of them', services: [] }],
        problems: codes.map((code, at) => ({
          code,
          host: '10.0.0.9',
          step: null,
          message: `No. ${at}`,
          hint: '',
        })),
      });
    const first =
      driftIssue(of('E_UNDECLARED', 'E_UNDECLARED'), null, '2026-01-01T00:00:00.000Z')?.body ?? '';
    expect(first.match(/^\| 10\.0\.0\.9 \| .* \|/gm)).toEqual([
      '| 10.0.0.9 | No. 0 | 2026-01-01 00:00 |',
      '| 10.0.0.9 | No. 1 | 2026-01-01 00:00 |',
    ]);
    const second = driftIssue(of('E_UNREACHABLE'), first, '2026-01-02T00:00:00.000Z')?.body;
    expect(second).toContain('| 🆕 10.0.0.9 | No. 0 |');
    expect(second).toContain('~~10.0.0.9 E&#95;UNDECLARED~~');
  });

  it('lists unreachable machines, and nodes that cluster.yaml does not declare', () => {
    const text = driftIssue(
      report({
        mode: 'drift',
        steps: [],
        hosts: [{ address: '10.0.0.9', outcome: 'failed', why: 'no route to host', services: [] }],
        findings: [
          {
            kind: 'stranger',
            severity: 'warning',
            node: '10.0.0.8:9050',
            expected: 'no row',
            found: 'a BE',
            hint: 'Drop it.',
          },
        ],
      }),
      null,
      '2026-01-01T00:00:00.000Z',
    )?.body;
    expect(text).toContain('| 10.0.0.9 | no route to host |');
    expect(text).toContain('| 10.0.0.8:9050 | stranger: expected no row, found a BE. Drop it. |');
  });

  it.each(hostileTexts.map(text => [JSON.stringify(text.slice(0, 40)), text]))(
    "lets no hostile text forge a table row, an @mention or the issue's stored state: %s",
    (_name, text) => {
      const body = driftIssue(hostile(text), null, '2026-01-01T00:00:00.000Z')?.body ?? '';
      expect(body.length).toBeLessThanOrEqual(65_536);
      expect(body.startsWith(driftIssueHtmlMarker('x').slice(0, 20))).toBe(true);
      expect(body).not.toMatch(/(^|[^\w])@[a-z]|<script|\| forged \| row/i);
      expect(body.match(/<!-- starrocks-ha:seen /g)?.length).toBe(1);
      // Its own memory is read back, and nothing else.
      expect(driftIssue(hostile(text), body, '2026-01-02T00:00:00.000Z')?.body).not.toContain('🆕');
    },
  );
});
