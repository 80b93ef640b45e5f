import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import type { Cluster } from '#compiler/model/cluster.ts';
import { seriesSelector } from '#compiler/monitoring/prometheus.ts';
import {
  MONITORING_PATHS,
  standaloneMonitoringFiles,
} from '#compiler/monitoring/standalone-files.ts';
import { be, cluster, fe, host, randomCluster } from './sample.ts';

interface Rule {
  readonly alert?: string;
  readonly expr: string;
  readonly for?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
}

interface Panel {
  readonly id: number;
  readonly title: string;
  readonly gridPos: {
    readonly x: number;
    readonly y: number;
    readonly w: number;
    readonly h: number;
  };
  readonly targets: readonly { readonly expr: string; readonly refId: string }[];
}

interface Stat {
  readonly type: string;
  readonly fieldConfig: {
    readonly defaults: {
      readonly mappings: readonly {
        readonly options: { readonly match?: string; readonly result?: { readonly color: string } };
      }[];
    };
  };
}

type File = keyof typeof MONITORING_PATHS;
const textOf = (file: File, of: Cluster = cluster()): string =>
  standaloneMonitoringFiles(of).get(MONITORING_PATHS[file]) ?? '';
const rulesOf = (of?: Cluster): Rule[] => parse(textOf('alerts', of)).groups[0].rules;
const alertsOf = (of?: Cluster): Rule[] => rulesOf(of).filter(({ alert }) => alert !== undefined);
const panelsOf = (file: 'overview' | 'nodes'): Panel[] => JSON.parse(textOf(file)).panels;

const thirty = cluster({
  hosts: Array.from({ length: 30 }, (_, index) =>
    host(`10.0.0.${index + 1}`, index < 3 ? {} : { fe: null }),
  ),
  master_host: '10.0.0.1',
});

describe('monitoring/targets.yml', () => {
  it('lists every FE and BE with its metrics port and its role labels', () => {
    const mixed = cluster({
      hosts: [
        host('192.168.1.10', { be: [], labels: { location: 'rack:r1' } }),
        host('192.168.1.11', {
          fe: fe({ role: 'observer' }),
          be: [be(0), be(1)],
          maintenance: true,
        }),
      ],
    });
    const common = { cluster: 'analytics', host: '192.168.1.11', maintenance: 'true' };
    expect(parse(textOf('targets', mixed))).toEqual([
      {
        targets: ['192.168.1.10:8030'],
        labels: {
          cluster: 'analytics',
          host: '192.168.1.10',
          service: 'starrocks-fe',
          role: 'follower',
          location: 'rack:r1',
        },
      },
      {
        targets: ['192.168.1.11:8030'],
        labels: { ...common, service: 'starrocks-fe', role: 'observer' },
      },
      {
        targets: ['192.168.1.11:8040'],
        labels: { ...common, service: 'starrocks-be', role: 'be', backend: '192.168.1.11:9050' },
      },
      {
        targets: ['192.168.1.11:8041'],
        labels: { ...common, service: 'starrocks-be-1', role: 'be', backend: '192.168.1.11:9051' },
      },
    ]);
  });

  it('grows by two lines per node, while the Prometheus config, alerts and dashboards stay the same', () => {
    for (const file of ['config', 'alerts', 'overview', 'nodes'] as const)
      expect(textOf(file, thirty)).toBe(textOf(file));
    expect(textOf('targets', thirty).trimEnd().split('\n')).toHaveLength(2 + 2 * 33);
  });

  it('keeps label values such as "no" or "null" as strings, even for a YAML 1.1 parser', async () => {
    await fc.assert(
      fc.property(randomCluster, fc.constantFrom('no', 'null', 'e1', 'true'), (of, name) => {
        const labels = parse(textOf('targets', { ...of, name }), { version: '1.1' })?.flatMap(
          (target: { labels: object }) => Object.values(target.labels),
        );
        expect((labels ?? []).filter((value: unknown) => typeof value !== 'string')).toEqual([]);
      }),
      { numRuns: 30 },
    );
  });
});

describe('user-supplied text in PromQL', () => {
  it('is escaped so that it cannot end a string or become a Grafana variable', () => {
    expect(seriesSelector('up', { host: 'a"} or vector(1) #\\\n$x' })).toBe(
      'up{host="a\\"} or vector(1) #\\\\\\n\\x24x"}',
    );
  });

  it('cannot inject an alert rule through the cluster name', () => {
    const name = 'a: "b"}\n  - alert: c';
    expect(alertsOf(cluster({ name }))).toHaveLength(alertsOf().length);
  });
});

describe('monitoring/alerts.yml', () => {
  it('says of each alert how urgent it is, what happened, and what to do', () => {
    expect(alertsOf().length).toBeGreaterThan(8);
    for (const { alert, labels, annotations, for: held } of alertsOf()) {
      expect([alert, labels?.['severity']]).toEqual([
        alert,
        expect.stringMatching(/^(critical|warning)$/),
      ]);
      expect([alert, held]).toEqual([alert, expect.stringMatching(/^\d+[mh]$/)]);
      expect(annotations?.['summary']).toMatch(/^[A-Z{].*\{\{.*\.$/);
      expect(annotations?.['description']).toMatch(/^[A-Z].*\.$/);
    }
  });

  it('restricts every query to its own cluster', () => {
    for (const { expr } of rulesOf()) {
      const selectors = [...expr.matchAll(/\{([^}]*)\}/g)].map(([, labels]) => labels);
      expect(selectors.length).toBeGreaterThan(0);
      expect(selectors.filter(labels => !labels?.startsWith('cluster="analytics"'))).toEqual([]);
    }
  });
});

describe.each(['overview', 'nodes'] as const)('monitoring/%s.json', file => {
  it('fills the width of the page, and no panel lies on another', () => {
    const fields = panelsOf(file).flatMap(({ gridPos: { x, y, w, h } }) =>
      Array.from(
        { length: w * h },
        (_, index) => `${x + (index % w)} ${y + Math.floor(index / w)}`,
      ),
    );
    expect(new Set(fields).size).toBe(fields.length);
    expect(fields.length % 24).toBe(0);
    expect(Math.max(...fields.map(field => Number(field.split(' ')[0])))).toBe(23);
  });

  it('numbers its panels, and gives each a title and a query', () => {
    const panels = panelsOf(file);
    expect(panels.map(({ id }) => id)).toEqual(panels.map((_, index) => index + 1));
    expect(panels.filter(({ title, targets }) => title === '' || targets.length === 0)).toEqual([]);
  });

  it('has a uid that Grafana accepts, even for a long cluster name', () => {
    const { uid, links } = JSON.parse(textOf(file, cluster({ name: 'a'.repeat(40) })));
    expect(uid).toMatch(/^[a-z0-9-]{1,40}$/);
    expect(uid).not.toBe(JSON.parse(textOf(file)).uid);
    const other = JSON.parse(
      textOf(file === 'nodes' ? 'overview' : 'nodes', cluster({ name: 'a'.repeat(40) })),
    );
    expect(links[0].url).toBe(`/d/${other.uid}`);
  });
});

it('no stat panel of the overview dashboard is green when it has no data', () => {
  const stats: Stat[] = JSON.parse(textOf('overview')).panels.filter(
    ({ type }: Stat) => type === 'stat',
  );
  const colors = stats.map(
    ({ fieldConfig }) =>
      fieldConfig.defaults.mappings.find(({ options }) => options.match === 'null+nan')?.options
        .result?.color,
  );
  expect(colors).toEqual(['orange', 'orange', 'orange', 'orange', 'orange', 'gray']);
});

it('the overview dashboard begins with the panel "Is it well?"', () => {
  expect(panelsOf('overview')[0]).toMatchObject({ title: 'Is it well?', gridPos: { x: 0, y: 0 } });
});
