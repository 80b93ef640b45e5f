import { readFileSync } from 'node:fs';
import { lexer } from 'marked';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { alertNameOf, HEALTH_CHECKS } from '#compiler/health/health-checks.ts';
import type { Cluster } from '#compiler/model/cluster.ts';
import { ON_CALL_PAGE, renderAlertRules } from '#compiler/monitoring/alerts.ts';
import { MANUAL_PAGES } from '#deploy/features/install/manual.ts';
import { formInputsOf } from '#deploy/report/repair-form.ts';
import { cluster } from '../unit/compiler/back/sample.ts';
import { headingSlugs } from './heading-slugs.ts';

interface Rule {
  readonly alert?: string;
  readonly labels: { readonly severity: string };
  readonly annotations: { readonly runbook: string };
}

const backup = { location: '', properties: {}, secrets: {}, every: '1d', prove: '2d', keep: 14 };
const storageModes = [null, { location: '', properties: {}, secrets: {} }];

const alerts = new Map(
  storageModes
    .map(shared_data => renderAlertRules({ ...cluster(), backup, shared_data } as Cluster))
    .flatMap((text): Rule[] => parse(text).groups[0].rules)
    .flatMap(rule => (rule.alert === undefined ? [] : [[rule.alert, rule] as const])),
);

const page = readFileSync(ON_CALL_PAGE, 'utf8');

const FIRST_COMMAND = /Run `starrocks-ha ([^`]+)`, or the verb `(\w+)`( with the box unticked)?/;

const oneLine = (text: string): string => text.replaceAll(/\s+/g, ' ');

/** The introduction of a section has the first command for each of its entries that names none. */
const entries = page.split(/^## /m).flatMap(section => {
  const [introduction = '', ...texts] = section.split(/^### /m);
  return texts.map(text => ({
    name: text.split('\n')[0],
    severity: /severity `(\w+)`/.exec(introduction)?.[1],
    text: oneLine(text),
    firstCommand: FIRST_COMMAND.exec(oneLine(text)) ?? FIRST_COMMAND.exec(oneLine(introduction)),
  }));
});

it('the on-call page has an entry for each alert, and for no other', () => {
  expect([...alerts.keys()]).toEqual(
    expect.arrayContaining(HEALTH_CHECKS.flatMap(check => alertNameOf(check) ?? [])),
  );
  expect(entries.map(({ name }) => name).toSorted()).toEqual([...alerts.keys()].toSorted());
});

describe.each([...alerts])('%s', (name, { labels, annotations }) => {
  const entry = entries.find(candidate => candidate.name === name);

  it("links to its entry in a cluster's repository", () => {
    const [path = '', anchor] = annotations.runbook.split('#');
    expect(anchor).toBe(name.toLowerCase());
    expect([...headingSlugs(lexer(MANUAL_PAGES[path] ?? ''))]).toContain(anchor);
  });

  it('is listed under its severity, and names its health check for `accept_warnings`', () => {
    const check = HEALTH_CHECKS.find(candidate => alertNameOf(candidate) === name);
    expect(entry?.severity).toBe(labels.severity);
    if (check !== undefined) expect(entry?.text).toContain(`\`${check.name}\``);
  });

  it('has a first command, and the inputs of the form that do the same', () => {
    const [, words = '', verb, unticked] = entry?.firstCommand ?? [];
    // The form has no `--prove`. Its backup runs the test restore that is due.
    expect(formInputsOf(words.replace(' --prove', '').split(' '), '')).toEqual({
      fields: { verb },
      needsUntickedBox: unticked !== undefined,
    });
  });
});
