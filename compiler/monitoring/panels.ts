/** Grafana dashboards and their panels, valid by Grafana's own schema (grafana/grafana-foundation-sdk, jsonschema/). */

export interface PanelQuery {
  readonly expr: string;
  /** `{{label}}` stands for the value of a label. */
  readonly legend?: string;
}

export interface Panel {
  readonly type: 'stat' | 'timeseries' | 'table' | 'state-timeline';
  readonly title: string;
  /** Shown when the mouse is over the title. */
  readonly description: string;
  readonly queries: readonly PanelQuery[];
  /** Prometheus answers with one value for each series, and not with their history. */
  readonly instant: boolean;
  readonly options: object;
  readonly fieldConfig: { readonly defaults: object; readonly overrides: readonly object[] };
  readonly transformations?: readonly object[];
}

interface PanelTexts {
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
 * @param of.show `name` shows the legend instead of the value
 * @param of.none the label for a missing value, which Grafana would otherwise show in green
 * @param of.words labels that replace certain values; they are shown without the unit
 */
export function statPanel(
  of: PanelTexts & {
    readonly query: PanelQuery;
    readonly steps?: ColorThresholds;
    readonly unit?: string;
    readonly show?: 'value' | 'name';
    readonly none?: ValueLabel;
    readonly words?: Readonly<Record<number, ValueLabel>>;
  },
): Panel {
  const { title, description, query, steps = {}, unit = 'none', show = 'value', none = UNKNOWN, words = {} } = of;
  const mappings = [
    { type: 'special', options: { match: 'null+nan', result: none } },
    { type: 'value', options: words },
  ];
  return {
    type: 'stat',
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
 * Draws lines over time, from 0 up.
 * @param of.colors of the lines with these legends; Grafana chooses those of all others
 */
export const timeSeriesPanel = (
  of: PanelTexts & {
    readonly queries: readonly PanelQuery[];
    readonly unit: string;
    readonly max?: number;
    readonly colors?: Readonly<Record<string, Color>>;
    readonly legend?: keyof typeof LEGENDS;
  },
): Panel => ({
  type: 'timeseries',
  title: of.title,
  description: of.description,
  queries: of.queries,
  instant: false,
  options: { legend: LEGENDS[of.legend ?? 'list'], tooltip },
  fieldConfig: {
    defaults: {
      unit: of.unit,
      // Numbers without a unit count something.
      ...(of.unit === 'none' ? { decimals: 0 } : {}),
      min: 0,
      ...(of.max === undefined ? {} : { max: of.max }),
      custom: { lineWidth: 1, showPoints: 'never' },
    },
    overrides: Object.entries(of.colors ?? {}).map(([name, fixedColor]) =>
      override(name, { color: { mode: 'fixed', fixedColor } }),
    ),
  },
});

/** @param name title of a column, or legend of a line */
const override = (name: string, properties: Readonly<Record<string, unknown>>): object => ({
  matcher: { id: 'byName', options: name },
  properties: Object.entries(properties).map(([id, value]) => ({ id, value })),
});

interface Column {
  readonly title: string;
  /** In pixels. The columns without it share what is left. */
  readonly width?: number;
  /** The background colour of a cell, by its value. */
  readonly colors?: Readonly<Record<string, Color>>;
}

/**
 * Shows the labels of each series as a row.
 * @param of.columns by label
 * @param of.sortedBy the title of a column
 */
export const labelTablePanel = (
  of: PanelTexts & {
    readonly query: PanelQuery;
    readonly columns: Readonly<Record<string, Column>>;
    readonly sortedBy: string;
    readonly none: string;
  },
): Panel => ({
  type: 'table',
  title: of.title,
  description: of.description,
  queries: [of.query],
  instant: true,
  options: { frameIndex: 0, showHeader: true, sortBy: [{ displayName: of.sortedBy, desc: false }] },
  fieldConfig: { defaults: { noValue: of.none }, overrides: Object.values(of.columns).map(columnOverride) },
  transformations: [
    { id: 'filterFieldsByName', options: { include: { names: Object.keys(of.columns) } } },
    {
      id: 'organize',
      options: {
        indexByName: Object.fromEntries(Object.keys(of.columns).map((name, index) => [name, index])),
        renameByName: Object.fromEntries(Object.entries(of.columns).map(([name, { title }]) => [name, title])),
      },
    },
  ],
});

/** Styles a column. It resets `noValue`, or empty cells would show the text that is meant for an empty table. */
function columnOverride({ title, width, colors = {} }: Column): object {
  const options = Object.fromEntries(Object.entries(colors).map(([value, color]) => [value, { color }]));
  return override(title, {
    noValue: '',
    mappings: [{ type: 'value', options }],
    ...(width === undefined ? {} : { 'custom.width': width }),
    ...(Object.keys(colors).length === 0 ? {} : { 'custom.cellOptions': { type: 'color-background' } }),
  });
}

/**
 * Draws a bar for each series: green while it is 1, red while it is 0.
 * @param of.query must find something: Grafana shows "Data does not have a time field" otherwise, whatever noValue says
 */
export const upDownTimelinePanel = (of: PanelTexts & { readonly query: PanelQuery }): Panel => ({
  type: 'state-timeline',
  title: of.title,
  description: of.description,
  queries: [of.query],
  instant: false,
  options: { showValue: 'never', rowHeight: 0.8, legend: { ...LEGENDS.list, showLegend: false }, tooltip },
  fieldConfig: {
    defaults: {
      mappings: [
        {
          type: 'value',
          options: { 0: { text: 'down', color: 'red', index: 0 }, 1: { text: 'up', color: 'green', index: 1 } },
        },
      ],
      custom: { fillOpacity: 80, lineWidth: 0 },
    },
    overrides: [],
  },
});
