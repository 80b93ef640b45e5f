import { GENERATED_NOTICE } from '../emit/notice.ts';
import type { Panel } from './panels.ts';

export interface DashboardRow {
  /** In Grafana's units of 30 pixels. */
  readonly height: number;
  /** Side by side, each as wide as the others. */
  readonly panels: readonly Panel[];
}

interface Dashboard {
  /** Identifies the dashboard in its URL: at most 40 letters, digits and hyphens. */
  readonly uid: string;
  readonly title: string;

  readonly rows: readonly DashboardRow[];
  /** A variable that chooses among the values of a label. */
  readonly choice?: { readonly name: string; readonly label: string; readonly values: string };
  readonly link: { readonly title: string; readonly uid: string };
}

const SOURCE = { type: 'prometheus', uid: '${source}' };

/** Grafana's grid has 24 columns. */
const COLUMNS = 24;

/** Returns a dashboard as JSON that Grafana imports or provisions. It takes its data from any Prometheus there. */
export function renderDashboard({ uid, title, rows, choice, link }: Dashboard): string {
  const value = {
    uid,
    title,
    description: GENERATED_NOTICE,
    tags: ['starrocks'],
    schemaVersion: 39,
    editable: true,
    graphTooltip: 1,
    refresh: '30s',
    time: { from: 'now-3h', to: 'now' },
    links: [linkTo(link)],
    annotations: { list: [] },
    templating: { list: [SOURCE_CHOICE, ...(choice === undefined ? [] : [labelChoice(choice)])] },
    panels: layOutPanels(rows),
  };
  return `${JSON.stringify(value, null, 2)}\n`;
}

const SOURCE_CHOICE = { type: 'datasource', name: 'source', label: 'Prometheus', query: 'prometheus' };

const labelChoice = ({ name, label, values }: NonNullable<Dashboard['choice']>): object => ({
  type: 'query',
  name,
  label,
  datasource: SOURCE,
  query: values,
  definition: values,
  refresh: 2,
  sort: 1,
  multi: true,
  includeAll: true,
  allValue: '.*',
  current: { text: ['All'], value: ['$__all'] },
});

const linkTo = ({ title, uid }: Dashboard['link']): object => ({
  type: 'link',
  title,
  url: `/d/${uid}`,
  icon: 'dashboard',
  tooltip: '',
  tags: [],
  asDropdown: false,
  targetBlank: false,
  includeVars: true,
  keepTime: true,
});

function layOutPanels(rows: readonly DashboardRow[]): object[] {
  const panels: object[] = [];
  let y = 0;
  for (const { height, panels: inRow } of rows) {
    const w = Math.floor(COLUMNS / inRow.length);
    for (const [index, panel] of inRow.entries())
      panels.push(panelJson(panel, panels.length + 1, { x: index * w, y, w, h: height }));
    y += height;
  }
  return panels;
}

function panelJson({ queries, instant, ...panel }: Panel, id: number, gridPos: object): object {
  const format = panel.type === 'table' ? 'table' : 'time_series';
  const targets = queries.map(({ expr, legend }, index) => ({
    refId: String.fromCharCode('A'.charCodeAt(0) + index),
    datasource: SOURCE,
    expr,
    ...(legend === undefined ? {} : { legendFormat: legend }),
    format,
    instant,
    range: !instant,
  }));
  return { id, ...panel, gridPos, datasource: SOURCE, targets };
}
