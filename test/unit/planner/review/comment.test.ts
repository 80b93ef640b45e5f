import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { markdownPage } from '#deploy/report/markdown.ts';
import { failedPlanComment, planComment, planCommentMarker } from '#deploy/report/plan-comment.ts';
import { hostileReview, hostileTexts } from './hostile.ts';
import { sides, three, yaml } from './sides.ts';

const context = { commit: 'a'.repeat(40), baseCommit: 'b'.repeat(40) };
const grown = reviewChange(
  sides(
    yaml(three),
    yaml(
      [...three, '192.168.1.13'],
      'defaults: { be_conf: { load_process_max_memory_limit_percent: "5" } }\n',
    ),
  ),
);

describe('the plan comment on a pull request', () => {
  const text = planComment(grown, context);

  it('begins with its marker and the headline', () => {
    expect(text.split('\n').slice(0, 2)).toEqual([
      planCommentMarker('analytics'),
      '## 📝 analytics: adds 192.168.1.13 as FE follower and BE; restarts 3 BEs (load&#95;process&#95;max&#95;memory&#95;limit&#95;percent = 5)',
    ]);
  });

  it('lists the steps in order, with the nodes that are down and the replicas that remain', () => {
    expect(text).toContain(
      '| 4 | **restart 3 BEs, one at a time**<br>load&#95;process&#95;max&#95;memory&#95;limit&#95;percent = 5 | 192.168.1.10&#8288;–&#8288;12 | 1 BE away, 2 of 3 replicas left<br>',
    );
    expect(text).not.toContain('upload the files');
  });

  it('marks new and changed machines in the diagram', () => {
    expect(text.split('\n').filter(line => /^ {2}h\d\[/.test(line))).toEqual([
      ...[10, 11, 12].map(
        (last, at) => `  h${at}["192.168.1.${last}<br/>FE follower, BE<br/>changed"]:::changing`,
      ),
      '  h3["192.168.1.13<br/>FE follower, BE<br/>new"]:::fresh',
    ]);
    for (const name of ['fresh', 'changing'])
      expect(text).toContain(`\n  classDef ${name} stroke:`);
  });

  it('shows which rows of SHOW FRONTENDS and SHOW BACKENDS change, and counts the others', () => {
    const lines = text.split('\n');
    const at = lines.findIndex(line =>
      line.includes('Rows of SHOW FRONTENDS and SHOW BACKENDS: 2 change'),
    );
    expect(lines.slice(at + 2, at + 8)).toEqual([
      '| Row | Before | After |',
      '| --- | --- | --- |',
      '| FE 192.168.1.13:9010 | — | follower, 3.3.18 |',
      '| BE 192.168.1.13:9050 | — | backend, 3.3.18 |',
      '',
      '6 rows stay as before.',
    ]);
  });

  it('says for which commit it is, and what it assumes', () => {
    expect(text).toContain('For commit aaaaaaaaaaaa, compared with bbbbbbbbbbbb.');
    expect(text).toContain('Assumes that the machines match the base');
    expect(text).toMatch(/Plan digest [0-9a-f]{16}\./);
  });

  it('is one line when nothing changes', () => {
    const same = reviewChange(sides(yaml(three), yaml(three)));
    expect(planComment(same, context)).toBe(
      `${planCommentMarker('analytics')}\n✅ **analytics: changes nothing on any machine** <sub>For commit aaaaaaaaaaaa.</sub>\n`,
    );
  });

  it('shows the reasons for a refusal first', () => {
    const refused = {
      ...grown,
      problems: [
        { code: 'E_OUTAGE' as const, host: null, step: null, message: 'No.', hint: 'Wait.' },
      ],
    };
    const lines = planComment(refused, context).split('\n');
    expect(lines.slice(5, 8)).toEqual([
      '> [!CAUTION]',
      '> **A deploy would refuse this.**  ',
      '> `E_OUTAGE` No. Wait.  ',
    ]);
  });

  it('lists postponed changes, and what would allow them', () => {
    const postponed = three.map(host => ({
      code: 'E_OUTAGE' as const,
      host,
      step: 'plan',
      hint: 'Allow it.',
      message: `Restarting starrocks-be on ${host} causes an outage.`,
    }));
    const text = planComment({ ...grown, postponed }, context);
    expect(text).toContain(
      [
        '> [!WARNING]',
        '> **This is left for later. A deploy does everything else.**  ',
        '> `E_OUTAGE` Restarting starrocks-be on 192.168.1.10 causes an outage. The same on 192.168.1.11–12. Allow it.  ',
      ].join('\n'),
    );
    expect(text).toContain('## ⚠️ analytics');
  });

  it('shows a refusal that applies to many machines once', () => {
    const moved = (host: string) => ({
      code: 'E_FE_PORT_MOVED' as const,
      host,
      step: 'plan',
      hint: 'Put the old port back.',
      message: `The FE of ${host} is registered with http_port 8030.`,
    });
    const text = planComment({ ...grown, problems: three.map(moved) }, context);
    expect(text.match(/E_FE_PORT_MOVED/g)).toHaveLength(1);
    expect(text).toContain(' The same on 192.168.1.11–12. ');
  });

  it('shows what three hundred machines do in a few rows', () => {
    const many = Array.from(
      { length: 300 },
      (_, at) => `10.0.${Math.floor(at / 250)}.${(at % 250) + 1}`,
    );
    const big = (conf: string) =>
      `cluster: analytics\nstarrocks: { version: 3.3.18 }\nmaster_host: 10.0.0.1\ndefaults: { fe: none${conf} }\nhosts:\n${many.map((host, at) => (at < 3 ? `  - { address: ${host}, fe: follower }\n` : `  - ${host}\n`)).join('')}`;
    const all = reviewChange(
      sides(big(''), big(', be_conf: { load_process_max_memory_limit_percent: "5" }')),
    );
    const short = planComment(all, context);
    expect(short.length).toBeLessThanOrEqual(5000);
    expect(short).toContain('**restart 300 BEs, one at a time**');
    expect(short).toContain('10.0.0.1&#8288;–&#8288;250, 10.0.1.1&#8288;–&#8288;50');
  });

  it("stays below GitHub's size limit with thousands of diffs, shows the short ones, and says once what was cut", () => {
    const changes = Array.from({ length: 2000 }, (_, at) => ({
      path: `conf/${at}.conf`,
      hosts: ['10.0.0.1'],
      diff: `+${'x'.repeat(at === 0 ? 100_000 : 100)}`,
    }));
    const text = planComment({ ...grown, fileChanges: changes }, context);
    expect(text.length).toBeLessThanOrEqual(65_536);
    const shown = text.match(/<details><summary><code>/g)?.length ?? 0;
    expect(shown).toBeGreaterThan(200);
    expect(text.match(/Cut for length/g)?.length).toBe(1);
    expect(text).toContain(
      `_Cut for length: ${2000 - shown} more diffs; the job summary has all._`,
    );
    expect(text).not.toContain('<code>conf/0.conf');
  });

  it('stays below any given size limit, whatever its sections hold', async () => {
    const section = fc.record({
      cutPriority: fc.integer({ min: 1, max: 9 }),
      nounForLines: fc.constantFrom('rows', 'diffs', 'waves'),
      linesBefore: fc.array(fc.string({ maxLength: 30 }), { maxLength: 3 }),
      body: fc.array(fc.string({ maxLength: 200 }), { maxLength: 30 }),
      linesAfter: fc.array(fc.string({ maxLength: 30 }), { maxLength: 2 }),
    });
    await fc.assert(
      fc.property(
        fc.array(section, { maxLength: 60 }),
        fc.integer({ min: 200, max: 5000 }),
        (sections, limit) => {
          const text = markdownPage(sections, limit, 'the summary has all');
          expect(Buffer.byteLength(text)).toBeLessThanOrEqual(limit);
          const lines = sections.reduce(
            (sum, { linesBefore, body, linesAfter }) =>
              sum + linesBefore.length + body.length + linesAfter.length,
            0,
          );
          if (Buffer.byteLength(markdownPage(sections, 1e9, '')) > limit && lines > 0)
            expect(
              text.includes('the summary has all') || sections.some(one => one.body.length === 0),
            ).toBe(true);
        },
      ),
      { numRuns: 200 },
    );
  });
});

/** Fences are what may hold anything; everything else is looked at. */
function outsideOfFences(text: string): string {
  let fence: string | null = null;
  return text
    .split('\n')
    .filter(line => {
      const mark = /^(`{3,})/.exec(line)?.[1];
      if (fence === null && mark !== undefined) fence = mark;
      else if (fence !== null && line === fence) fence = null;
      else return fence === null;
      return false;
    })
    .join('\n');
}

function acts(text: string): string[] {
  const outside = outsideOfFences(text);
  const rows = outside.split('\n').filter(line => line.startsWith('| '));
  return [
    ...(/<script|<img|<a /i.test(outside) ? ['html'] : []),
    ...(/(^|[^\w])@[a-z]/i.test(outside) ? ['mention'] : []),
    ...(/\]\(|https?:\/\/evil|www\.evil/i.test(outside) ? ['link'] : []),
    ...((outside.match(/<details>/g) ?? []).length !== (outside.match(/<\/details>/g) ?? []).length
      ? ['fold']
      : []),
    ...(rows.some(row => row.includes('forged |')) ? ['table'] : []),
    ...((outside.match(/<!-- starrocks-ha:plan/g) ?? []).length > 1 ? ['marker'] : []),
    // biome-ignore lint/suspicious/noControlCharactersInRegex: they are what is looked for
    ...(/[\u0000-\u0009\u000b-\u001f\u202a-\u202e\u2066-\u2069]/.test(text)
      ? ['control character']
      : []),
    ...(/^> \[!NOTE\]/m.test(outside) ? ['alert'] : []),
  ];
}

describe('untrusted text in the plan comment', () => {
  it.each(hostileTexts.map(text => [JSON.stringify(text.slice(0, 40)), text]))(
    'injects no HTML, mention or link: %s',
    (_name, text) => {
      const told = planComment(hostileReview(grown, text), { ...context, warnings: [text] });
      expect(acts(told)).toEqual([]);
      expect(told.length).toBeLessThanOrEqual(65_536);
    },
  );

  it.each(hostileTexts.map(text => [JSON.stringify(text.slice(0, 40)), text]))(
    'injects no HTML, mention or link when planning failed: %s',
    (_name, text) => {
      const problem = {
        code: 'E_BASE' as const,
        host: null,
        step: null,
        message: text,
        hint: text,
      };
      const told = failedPlanComment('analytics', problem, { commit: text });
      expect(acts(told)).toEqual([]);
      expect(told.split('\n').length).toBe(
        failedPlanComment('analytics', { ...problem, message: '', hint: '' }, { commit: '' }).split(
          '\n',
        ).length,
      );
      expect(told.length).toBeLessThanOrEqual(65_536);
    },
  );

  it('injects no HTML, mention or link for random mixes of Markdown syntax', async () => {
    const pieces = fc.constantFrom(
      '|',
      '\n',
      '`',
      '```',
      '<',
      '>',
      '@a',
      '-->',
      '](',
      '"]',
      'end',
      '%%',
      '\u202e',
      'x',
      ' ',
    );
    await fc.assert(
      fc.property(fc.array(pieces, { maxLength: 12 }), parts => {
        expect(acts(planComment(hostileReview(grown, parts.join('')), context))).toEqual([]);
      }),
      { numRuns: 200 },
    );
  });

  it('cannot alter the Mermaid diagram, whose labels keep only plain characters', () => {
    for (const text of hostileTexts) {
      const drawing =
        /```mermaid\n([\s\S]*?)\n```/.exec(
          planComment(hostileReview(grown, text.slice(0, 500)), context, 10 ** 7),
        )?.[1] ?? '';
      const labels = [...drawing.matchAll(/h\d+\["(.*)"\]/g)].map(match => match[1] ?? '');
      expect(labels.length).toBe(4);
      expect(labels.join('').replaceAll('<br/>', '')).toMatch(/^[A-Za-z0-9 .,:-]*$/);
    }
  });
});
