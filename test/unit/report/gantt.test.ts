import { describe, expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { planTimeline } from '#deploy/planner/plan/timeline.ts';
import { ganttDrawing, timelineLines } from '#deploy/report/gantt.ts';
import {
  becomes,
  cluster,
  deployed,
  emptyWorld,
  everything,
  meets,
} from '../planner/plan/worlds.ts';

const three = cluster([{}, {}, {}]);
const changed = cluster([{ be_conf: 'x' }, { fe_conf: 'x' }, {}]);
const planned = planTimeline(makePlan(changed, meets(changed, deployed(three)), everything).waves);

describe("the Gantt chart of a plan's expected duration", () => {
  it('puts groups of steps one after the other, and leaves out steps whose start cannot be predicted', () => {
    expect(planned).toEqual([
      { host: '10.0.0.1', service: 'starrocks-be', action: 'restart', from: 0, to: 29 },
      { host: '10.0.0.2', service: 'starrocks-fe', action: 'restart', from: 29, to: 45 },
    ]);
    const drained = makePlan(
      three,
      becomes(three, cluster([{}, {}, {}, { fe: null }])),
      everything,
    );
    expect(planTimeline(drained.waves).map(bar => bar.action)).toEqual(['drain']);
  });

  it('is drawn as a Mermaid diagram for a pull request', () => {
    expect(ganttDrawing(planned)).toEqual([
      '%%{init: {"gantt": {"leftPadding": 130}}}%%',
      'gantt',
      '  dateFormat YYYY-MM-DD HH:mm:ss',
      '  axisFormat %M:%S',
      '  section 10.0.0.1',
      '  restart starrocks-be :2000-01-01 00:00:00, 29s',
      '  section 10.0.0.2',
      '  restart starrocks-fe :2000-01-01 00:00:29, 16s',
    ]);
  });

  it('has one section per machine with all its steps, even if other steps come between them', () => {
    const bar = (host: string | null, from: number) =>
      ({ host, service: null, action: 'hold', from, to: from + 9 }) as const;
    expect(
      ganttDrawing([bar('10.0.0.1', 0), bar(null, 9), bar('10.0.0.1', 3600)])?.slice(3),
    ).toEqual([
      '  axisFormat %H:%M',
      '  section 10.0.0.1',
      '  switch :2000-01-01 00:00:00, 9s',
      '  switch :2000-01-01 01:00:00, 9s',
      '  section cluster',
      '  switch tablet balancing off :2000-01-01 00:00:09, 9s',
    ]);
  });

  it('is drawn as text bars for a terminal', () => {
    expect(timelineLines(planned).slice(1)).toEqual([
      `10.0.0.1 starrocks-be  ${'█'.repeat(24)}${' '.repeat(14)}  0:00–0:29 restart`,
      `10.0.0.2 starrocks-fe  ${' '.repeat(24)}${'█'.repeat(14)}  0:29–0:45 restart`,
    ]);
  });

  it('marks the steps that decide how long a first deploy takes', () => {
    const first = planTimeline(makePlan(three, emptyWorld(three), everything).waves);
    const rows = ganttDrawing(first)?.filter(row => row.includes(' :')) ?? [];
    expect(rows.map(row => [row.trim().split(' :')[0], row.includes(':crit, ')])).toEqual([
      ['bootstrap starrocks-fe', true],
      ['add starrocks-be', false],
      ['join starrocks-fe', true],
      ['add starrocks-be', false],
      ['join starrocks-fe', true],
      ['add starrocks-be', false],
    ]);
    const [title, ...lines] = timelineLines(first);
    expect(title).toMatch('the dark steps decide how long it takes');
    expect(lines.filter(line => line.includes('█')).map(line => line.split(' ').at(-1))).toEqual([
      'bootstrap',
      'join',
      'join',
    ]);
  });

  it('is not drawn for a plan with no steps or with too many', () => {
    const many = Array.from({ length: 61 }, () => planned).flat();
    expect([ganttDrawing([]), ganttDrawing(many), timelineLines([]), timelineLines(many)]).toEqual([
      null,
      null,
      [],
      [],
    ]);
  });

  it('strips characters from a host name that could break out of the Mermaid diagram', () => {
    const poisoned =
      ganttDrawing([{ host: 'a:1\n```', service: null, action: 'stop', from: 0, to: 3 }]) ?? [];
    expect(poisoned.slice(4)).toEqual(['  section a1', '  stop :2000-01-01 00:00:00, 3s']);
  });
});
