import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { groupBy } from '../group-by.ts';
import { withoutAddress } from './address-in-text.ts';
import { addressCell } from './address-range.ts';
import { block, escaped, head, marker, NO_SECTION, page, row, runLink, type Section, TEXT_LIMIT } from './markdown.ts';
import { colonPrefix, deviationNote, type Note, problemNote } from './note.ts';
import type { RunReport } from './run-report.ts';
import { verdict } from './verdict.ts';

export const driftMarker = (cluster: string): string => marker('drift', cluster);

/** A row of the issue's table: one difference from cluster.yaml. */
export interface Drift {
  readonly where: string;
  readonly what: string;
  /** Identifies the difference across checks, so it has no reasons or counts, which change each time. */
  readonly name: string;
}

const driftOf = ({ places, kind, message, hint }: Note, name: string): Drift => ({
  where: places[0] ?? 'cluster',
  what: `${colonPrefix(kind)}${message} ${hint}`.trimEnd(),
  name,
});

/** Returns the unreachable machines, the steps that a deploy would run, and the findings; [] if all is as declared. */
export function drifts(report: RunReport): Drift[] {
  if (report.outcome === 'converged') return [];
  const problems = report.problems.map(problem => driftOf({ ...problemNote(problem), hint: '' }, problem.code));
  const told = new Set(problems.map(one => one.where));
  const unreached = report.hosts
    .filter(({ outcome, address }) => outcome === 'failed' && !told.has(address))
    .map(host => ({ where: host.address, what: host.why, name: 'not reached' }));
  const steps = report.steps
    .filter(step => !step.title.startsWith('prepare '))
    .map(({ host, title, reason }) => {
      const name = `a deploy would ${title}`;
      return { where: host ?? 'cluster', what: `${name}: ${reason}`, name };
    });
  const later = (report.waiting ?? []).map(problem => driftOf(problemNote(problem), `left for later: ${problem.code}`));
  const findings = report.findings
    // A dead node on a machine in maintenance is only a warning, and no drift.
    .filter(({ kind, severity }) => kind !== 'dead' || severity === 'error')
    .map(finding => driftOf(deviationNote(finding, 'cluster'), finding.kind));
  const all = [...unreached, ...problems, ...steps, ...later, ...findings];
  return [...new Map(all.map(drift => [`${drift.where} ${drift.what}`, drift])).values()];
}

const key = ({ where, name }: Drift): string => `${where} ${name}`.slice(0, 160);

const DATA = /<!-- starrocks-ha:seen ([A-Za-z0-9+/=]*) -->/;

/** The issue itself stores when each difference was first seen. */
function seenBefore(body: string | null): Record<string, string> {
  try {
    const packed = Buffer.from(DATA.exec(body ?? '')?.[1] ?? '', 'base64');
    const found = JSON.parse(inflateRawSync(packed, { maxOutputLength: MEMORY_UNPACKED }).toString('utf8'));
    const entries = Object.entries(found).filter(([, since]) => typeof since === 'string');
    return Object.fromEntries(entries) as Record<string, string>;
  } catch {
    return {};
  }
}

/** Limit in characters, so that the stored times never make the issue too long. */
const MEMORY = 24_000;
/** People who can edit the issue must not be able to fill this program's memory. */
const MEMORY_UNPACKED = 4 * 2 ** 20;

/** Stores as many of the first entries as fit. */
function memory(since: Readonly<Record<string, string>>): string {
  const entries = Object.entries(since);
  for (let count = entries.length; ; count = Math.floor(count / 2)) {
    const text = JSON.stringify(Object.fromEntries(entries.slice(0, count)));
    const packed = deflateRawSync(text).toString('base64');
    if (packed.length <= MEMORY) return packed;
  }
}

/**
 * Returns the drift issue of a cluster; null if all is as declared.
 * @param before current text of the issue, or null
 * @param now ISO 8601
 */
export function driftIssue(
  report: RunReport,
  before: string | null,
  now: string,
): { readonly title: string; readonly body: string } | null {
  const all = drifts(report);
  if (all.length === 0) return null;
  const seen = seenBefore(before);
  const since = Object.fromEntries(all.map(drift => [key(drift), seen[key(drift)] ?? now]));
  const gone = Object.keys(seen).filter(one => since[one] === undefined);
  const sections = [
    block(0, [driftMarker(report.cluster), escaped(verdict(report)), '']),
    {
      rank: 3,
      lines: 'differences',
      before: head(['Where', 'What', 'Since']),
      body: alike(
        all.map(drift => ({
          ...drift,
          since: (since[key(drift)] ?? now).slice(0, 16).replace('T', ' '),
          fresh: before !== null && seen[key(drift)] === undefined,
        })),
      ).map(({ where, what, since, fresh }) => row([`${fresh ? '🆕 ' : ''}${where}`, escaped(what), escaped(since)])),
      after: [''],
    },
    list(2, 'Gone since the last check', [
      ...gone.slice(0, GONE).map(one => `- ~~${escaped(one)}~~`),
      ...(gone.length > GONE ? [`- and ${gone.length - GONE} more`] : []),
    ]),
    block(2, report.advice.length === 0 ? [] : [...report.advice.map(escaped), '']),
    block(1, [
      report.steps.length > 0 ? DEPLOY : 'A deploy alone fixes none of this.',
      'Each check updates this issue, and closes it when nothing differs.',
      '',
      `<sub>Checked at ${escaped(now.slice(0, 16).replace('T', ' '))} UTC${report.commit === null ? '' : `, commit ${escaped(report.commit.slice(0, 12))}`}${report.run === null ? '' : `, run ${runLink(report.run)}`}.</sub>`,
      `<!-- starrocks-ha:seen ${memory(since)} -->`,
    ]),
  ];
  return {
    title: `${report.cluster} differs from cluster.yaml`,
    body: page(sections, TEXT_LIMIT, 'the job summary has all'),
  };
}

const DEPLOY =
  'A deploy fixes each line with "a deploy would": run the workflow **repair** with the verb `deploy`, or `npm run deploy` in a clone.';

interface Dated extends Drift {
  readonly since: string;
  readonly fresh: boolean;
}

/** Puts machines with the same difference into one row, and turns `where` into markdown. */
function alike(all: readonly Dated[]): Dated[] {
  const groups = groupBy(all, ({ where, what, since, fresh }) =>
    JSON.stringify([withoutAddress(what, where), since, fresh]),
  );
  return [...groups.values()].map(([drift, ...others]) => ({
    ...drift,
    where: addressCell([drift, ...others].map(({ where }) => where)),
    what: others.length === 0 ? drift.what : drift.what.replaceAll(` on ${drift.where}`, ''),
  }));
}

/** More lines would take the space of the current differences. */
const GONE = 50;

const list = (rank: number, title: string, body: readonly string[]): Section =>
  body.length === 0 ? NO_SECTION : { rank, lines: 'lines', before: [`**${title}**`, ''], body, after: [''] };
