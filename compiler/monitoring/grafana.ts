/** Grafana dashboards and their panels, valid by Grafana's own schema (grafana/grafana-foundation-sdk, jsonschema/). */

import { GENERATED_NOTICE } from '../emit/mounted-file.ts';
import { sha256 } from '../emit/sha256.ts';
import { holdsFor, type StorageModes } from '../health/storage-modes.ts';

export interface PanelQuery {
  readonly expr: string;
  /** The name of each series in the legend. Grafana replaces `{{label}}` with the value of that label. */
  readonly legend?: string;
}

interface Panel {
  readonly type: 'stat' | 'timeseries' | 'table' | 'state-timeline';
  readonly modes: StorageModes;
  readonly title: string;
  /** Shown when the mouse is over the title. */
  readonly description: string;
  readonly queries: readonly PanelQuery[];
  /** True if the panel asks Prometheus only for the current value of each series, not for its history. */
  readonly instant: boolean;
  readonly options: object;
  readonly fieldConfig: { readonly defaults: object; readonly overrides: readonly object[] };
  readonly transformations?: readonly object[];
}

interface PanelTexts {
  readonly modes: StorageModes;
  readonly title: string;
  readonly description: string;
}

type Color = 'green' | 'yellow' | 'orange' | 'red' | 'blue' | 'gray';

/** A coloured text that is shown instead of a value. */
interface ValueLabel {
  readonly text: string;
  readonly color: Color;
}

const UNKNOWN: ValueLabel = { text: 'Unknown', color: 'orange' };

/** The value from which a number gets each colour. */
type ColorThresholds = Readonly<Partial<Record<'yellow' | 'red', number>>>;

const thresholds = ({ yellow, red }: ColorThresholds): object => ({
  mode: 'absolute',
  steps: [
    { value: null, color: 'green' },
    ...(yellow === undefined ? [] : [{ value: yellow, color: 'yellow' }]),
    ...(red === undefined ? [] : [{ value: red, color: 'red' }]),
  ],
});

/**
 * Shows the newest value in large type on a coloured background.
 * @param panel.show `name` shows the legend instead of the value
 * @param panel.noDataLabel the label for a missing value, which Grafana would otherwise show in green
 * @param panel.labelsByValue labels that replace certain values; they are shown without the unit
 */
export function statPanel(
  panel: PanelTexts & {
    readonly query: PanelQuery;
    readonly thresholds?: ColorThresholds;
    readonly unit?: string;
    readonly show?: 'value' | 'name';
    readonly noDataLabel?: ValueLabel;
    readonly labelsByValue?: Readonly<Record<number, ValueLabel>>;
  },
): Panel {
  const {
    title,
    description,
    query,
    thresholds: steps = {},
    unit = 'none',
    show = 'value',
    noDataLabel = UNKNOWN,
    labelsByValue = {},
  } = panel;
  const mappings = [
    { type: 'special', options: { match: 'null+nan', result: noDataLabel } },
    { type: 'value', options: labelsByValue },
  ];

  return {
    type: 'stat',
    modes: panel.modes,
    title,
    description,
    queries: [query],
    instant: true,
    options: {
      colorMode: 'background',
      graphMode: 'none',
      justifyMode: 'center',
      textMode: show,
      orientation: 'auto',
      wideLayout: true,
      showPercentChange: false,
      percentChangeColorMode: 'standard',
      reduceOptions: { calcs: ['lastNotNull'] },
    },
    fieldConfig: { defaults: { unit, mappings, thresholds: thresholds(steps) }, overrides: [] },
  };
}

const tooltip = { mode: 'multi', sort: 'desc' };

const LEGENDS = {
  list: { displayMode: 'list', placement: 'bottom', showLegend: true, calcs: [] },
  /**
   * A table next to the graph, with the highest value first, so that the node to look at is on top. It needs half the
   * width of the page.
   */
  ranking: {
    displayMode: 'table',
    placement: 'right',
    showLegend: true,
    calcs: ['lastNotNull'],
    sortBy: 'Last *',
    sortDesc: true,
  },
};

/**
 * Returns a panel that draws lines over time, with an axis that starts at 0.
 * @param panel.colorsBySeries fixed colours by legend text; Grafana chooses the colours of all other lines
 */
export const timeSeriesPanel = (
  panel: PanelTexts & {
    readonly queries: readonly PanelQuery[];
    readonly unit: string;
    readonly max?: number;
    readonly colorsBySeries?: Readonly<Record<string, Color>>;
    readonly legend?: keyof typeof LEGENDS;
  },
): Panel => ({
  type: 'timeseries',
  modes: panel.modes,
  title: panel.title,
  description: panel.description,
  queries: panel.queries,
  instant: false,
  options: { legend: LEGENDS[panel.legend ?? 'list'], tooltip },
  fieldConfig: {
    defaults: {
      unit: panel.unit,
      // A value without a unit is a count, so show no decimals.
      ...(panel.unit === 'none' ? { decimals: 0 } : {}),
      min: 0,
      ...(panel.max === undefined ? {} : { max: panel.max }),
      custom: { lineWidth: 1, showPoints: 'never' },
    },
    overrides: Object.entries(panel.colorsBySeries ?? {}).map(([name, fixedColor]) =>
      override(name, { color: { mode: 'fixed', fixedColor } }),
    ),
  },
});

/**
 * Returns a Grafana override that sets properties of one column or line.
 * @param name title of the column, or legend of the line
 */
const override = (name: string, properties: Readonly<Record<string, unknown>>): object => ({
  matcher: { id: 'byName', options: name },
  properties: Object.entries(properties).map(([id, value]) => ({ id, value })),
});

interface Column {
  readonly title: string;
  /** The column's width in pixels. Columns without a width share the remaining space. */
  readonly widthPixels?: number;
  /** The background colour of a cell, by its value. */
  readonly colorsByValue?: Readonly<Record<string, Color>>;
}

/**
 * Returns a table panel with one row per series, and the series' labels as columns.
 * @param panel.columns the columns to show, by label name
 * @param panel.sortedBy the title of the column to sort by
 */
export const labelTablePanel = (
  panel: PanelTexts & {
    readonly query: PanelQuery;
    readonly columns: Readonly<Record<string, Column>>;
    readonly sortedBy: string;
    readonly noDataText: string;
  },
): Panel => ({
  type: 'table',
  modes: panel.modes,
  title: panel.title,
  description: panel.description,
  queries: [panel.query],
  instant: true,
  options: {
    frameIndex: 0,
    showHeader: true,
    sortBy: [{ displayName: panel.sortedBy, desc: false }],
  },
  fieldConfig: {
    defaults: { noValue: panel.noDataText },
    overrides: Object.values(panel.columns).map(columnOverride),
  },
  transformations: [
    { id: 'filterFieldsByName', options: { include: { names: Object.keys(panel.columns) } } },
    {
      id: 'organize',
      options: {
        indexByName: Object.fromEntries(
          Object.keys(panel.columns).map((name, index) => [name, index]),
        ),
        renameByName: Object.fromEntries(
          Object.entries(panel.columns).map(([name, { title }]) => [name, title]),
        ),
      },
    },
  ],
});

/** Styles a column. It resets `noValue`, or empty cells would show the text that is meant for an empty table. */
function columnOverride({ title, widthPixels, colorsByValue = {} }: Column): object {
  const options = Object.fromEntries(
    Object.entries(colorsByValue).map(([value, color]) => [value, { color }]),
  );
  return override(title, {
    noValue: '',
    mappings: [{ type: 'value', options }],
    ...(widthPixels === undefined ? {} : { 'custom.width': widthPixels }),
    ...(Object.keys(colorsByValue).length === 0
      ? {}
      : { 'custom.cellOptions': { type: 'color-background' } }),
  });
}

/**
 * Returns a timeline panel with a bar for each series: green while its value is 1, red while it is 0.
 * @param panel.query must return a series, or Grafana shows "Data does not have a time field" whatever `noValue` says
 */
export const upDownTimelinePanel = (panel: PanelTexts & { readonly query: PanelQuery }): Panel => ({
  type: 'state-timeline',
  modes: panel.modes,
  title: panel.title,
  description: panel.description,
  queries: [panel.query],
  instant: false,
  options: {
    showValue: 'never',
    rowHeight: 0.8,
    legend: { ...LEGENDS.list, showLegend: false },
    tooltip,
  },
  fieldConfig: {
    defaults: {
      mappings: [
        {
          type: 'value',
          options: {
            0: { text: 'down', color: 'red', index: 0 },
            1: { text: 'up', color: 'green', index: 1 },
          },
        },
      ],
      custom: { fillOpacity: 80, lineWidth: 0 },
    },
    overrides: [],
  },
});

export interface DashboardRow {
  /** The row's height, in Grafana's grid units of 30 pixels. */
  readonly heightGridUnits: number;
  /** The row's panels, which are shown side by side with equal widths. */
  readonly panels: readonly Panel[];
}

interface Dashboard {
  /** Decides which panels are shown. */
  readonly cluster: Parameters<typeof holdsFor>[1];
  /** Identifies the dashboard in its URL: at most 40 letters, digits and hyphens. */
  readonly uid: string;
  readonly title: string;
  readonly rows: readonly DashboardRow[];
  /** A drop-down at the top of the dashboard that filters by the values of a label. */
  readonly dropDown?: {
    readonly name: string;
    readonly label: string;
    readonly valuesQuery: string;
  };
  readonly link: { readonly title: string; readonly uid: string };
}

const SOURCE = { type: 'prometheus', uid: '${source}' };

/** Grafana's grid has 24 columns. */
const COLUMNS = 24;

/** Returns a dashboard as JSON that Grafana imports or provisions. It takes its data from any Prometheus there. */
export function renderDashboard({ cluster, uid, title, rows, dropDown, link }: Dashboard): string {
  const shownRows = rows.map(row => ({
    ...row,
    panels: row.panels.filter(({ modes }) => holdsFor(modes, cluster)),
  }));

  const dashboard = {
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
    templating: {
      list: [SOURCE_CHOICE, ...(dropDown === undefined ? [] : [labelChoice(dropDown)])],
    },
    panels: layOutPanels(shownRows),
  };
  return `${JSON.stringify(dashboard, null, 2)}\n`;
}

const SOURCE_CHOICE = {
  type: 'datasource',
  name: 'source',
  label: 'Prometheus',
  query: 'prometheus',
};

const labelChoice = ({ name, label, valuesQuery }: NonNullable<Dashboard['dropDown']>): object => ({
  type: 'query',
  name,
  label,
  datasource: SOURCE,
  query: valuesQuery,
  definition: valuesQuery,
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

  for (const { heightGridUnits, panels: inRow } of rows) {
    const width = Math.floor(COLUMNS / inRow.length);
    for (const [index, panel] of inRow.entries())
      panels.push(
        panelJson(panel, panels.length + 1, { x: index * width, y, w: width, h: heightGridUnits }),
      );
    y += heightGridUnits;
  }

  return panels;
}

function panelJson(
  { queries, instant, modes: _modes, ...panel }: Panel,
  id: number,
  gridPos: object,
): object {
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

/**
 * Returns the Grafana uids of a cluster's two dashboards. They use a hash, because the cluster's name may be too long.
 */
export function dashboardUids(cluster: string): {
  readonly overview: string;
  readonly nodes: string;
} {
  const key = sha256(cluster).slice(0, 12);
  return { overview: `starrocks-overview-${key}`, nodes: `starrocks-nodes-${key}` };
}
