import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { readClusterJson } from '#compiler/contract/read-cluster-json.ts';
import { emitCluster } from '#compiler/emit/emit.ts';
import { renderReadme } from '#compiler/emit/readme.ts';
import type { Cluster, MonitoringSettings } from '#compiler/model/cluster.ts';
import { renderAlertRules } from '#compiler/monitoring/alerts.ts';
import { portsForClients } from '#deploy/planner/conditions/firewall.ts';
import { codeOf, manualPage } from '../../../check/examples.ts';
import { cluster, host, monitoring, withHost } from './sample.ts';
import { scratch } from './scratch.ts';

const WATCHER = '192.168.1.20';

/** Three machines with StarRocks, and one that watches them. */
const watched = (more: Partial<MonitoringSettings> = {}, of: Cluster = cluster()): Cluster => ({
  ...of,
  hosts: [...of.hosts, host(WATCHER, { fe: null, be: [], monitoring: monitoring(more) })],
});

const file = (text: string) => ({
  target: '/etc/alertmanager/alertmanager.yml',
  source: './files/alertmanager/conf/alertmanager.yml',
  text,
});

const textOf = (of: Cluster, path: string): string =>
  emitCluster(of).files.get(`hosts/${WATCHER}/${path}`)?.text ?? '';

const servicesOf = (
  of: Cluster,
): Readonly<Record<string, { readonly command: string[]; readonly volumes: string[] }>> =>
  parse(textOf(of, 'docker-compose.yml')).services;

/** The tools that an edit restarts. */
function restarted(before: Cluster, after: Cluster): string[] {
  const [old, now] = [before, after].map(of =>
    emitCluster(of).clusterJson.hosts.flatMap(({ tools = [] }) => tools),
  );
  return (now ?? [])
    .filter(({ digest }, index) => digest !== old?.[index]?.digest)
    .map(({ kind }) => kind);
}

describe('the monitoring host', () => {
  it('runs Prometheus, Alertmanager and Grafana in three containers, which cluster.json lists', () => {
    const { files, clusterJson } = emitCluster(watched());
    const env = textOf(watched(), '.env');
    const { tools = [] } = clusterJson.hosts[3] ?? {};
    expect(tools.map(({ name, image, port, data }) => [name, image, port, data])).toEqual([
      [
        'starrocks-prometheus',
        'prom/prometheus:v3.17.0',
        9090,
        '/opt/starrocks-ha/data/prometheus',
      ],
      [
        'starrocks-alertmanager',
        'prom/alertmanager:v0.35.1',
        9093,
        '/opt/starrocks-ha/data/alertmanager',
      ],
      ['starrocks-grafana', 'grafana/grafana:13.4.1', 3000, '/opt/starrocks-ha/data/grafana'],
    ]);
    expect(Object.keys(servicesOf(watched()))).toEqual(tools.map(({ name }) => name));
    for (const { kind, digest } of tools)
      expect(env).toContain(`\n${kind.toUpperCase()}_DIGEST=${digest}\n`);
    expect(readClusterJson(files.get('cluster.json')?.text ?? '').problems).toBeUndefined();
  });

  it('changes no file of the other hosts when it is added', () => {
    const before = emitCluster(cluster()).files;
    const others = [...emitCluster(watched()).files].filter(([path]) =>
      /^hosts\/(?!192\.168\.1\.20)/.test(path),
    );
    expect(others.filter(([path, { text }]) => text !== before.get(path)?.text)).toEqual([]);
  });

  it('may be an existing host, whose FE and BE then do not restart', () => {
    const [before, after] = [null, monitoring()].map(own => {
      const { clusterJson } = emitCluster(
        withHost(cluster(), '192.168.1.10', () => ({ monitoring: own })),
      );
      return clusterJson.hosts.flatMap(({ fe, be }) => [
        fe?.digest,
        ...be.map(({ digest }) => digest),
      ]);
    });
    expect(after).toEqual(before);
  });

  it('restarts no tool for a new machine or label, because targets, rules and dashboards are reloaded', () => {
    const [first, ...rest] = cluster().hosts;
    const grown = cluster({
      hosts: [
        { ...(first ?? host('')), labels: { location: 'rack:r1' } },
        ...rest,
        host('192.168.1.13'),
      ],
    });
    expect(textOf(watched({}, grown), 'conf/prometheus/targets.yml')).toContain(
      '"192.168.1.13:8030"',
    );
    expect(restarted(watched(), watched({}, grown))).toEqual([]);
    const read = emitCluster(watched()).clusterJson.hosts[3]?.files.filter(
      ({ service }) => service === null,
    );
    expect(read?.map(({ path }) => path).filter(path => path.startsWith('conf/'))).toEqual([
      'conf/grafana/dashboards/nodes.json',
      'conf/grafana/dashboards/overview.json',
      'conf/prometheus/alerts.yml',
      'conf/prometheus/prometheus.yml',
      'conf/prometheus/targets.yml',
    ]);
  });

  it('restarts only the tools that a changed setting affects', () => {
    const { ports } = monitoring();
    expect(restarted(watched(), watched({ alertmanager_files: [file('route: {}\n')] }))).toEqual([
      'alertmanager',
    ]);
    expect(restarted(watched(), watched({ retention: '90d' }))).toEqual(['prometheus']);
    expect(
      restarted(
        watched(),
        watched({}, cluster({ images: { ...cluster().images, grafana: 'grafana/grafana:14' } })),
      ),
    ).toEqual(['grafana']);
    expect(restarted(watched(), watched({ ports: { ...ports, prometheus: 19090 } }))).toEqual([
      'prometheus',
      'grafana',
    ]);
  });

  it('has its address in no listener and in no link between the services, unless one is open', () => {
    const paths = [
      'docker-compose.yml',
      'conf/prometheus/prometheus.yml',
      'conf/grafana/datasources/prometheus.yml',
    ];
    const texts = (of: Cluster): string => paths.map(path => textOf(of, path)).join('');
    expect(texts(watched())).not.toContain(WATCHER);
    for (const text of [
      'listen-address=127.0.0.1:9090',
      'listen-address=127.0.0.1:9093',
      'HTTP_ADDR=127.0.0.1',
    ])
      expect(texts(watched())).toContain(text);

    const open = watched({ addresses: { ...monitoring().addresses, grafana: WATCHER } });
    expect(texts(open).match(/[A-Z_]*.192\.168\.1\.20/g)).toEqual([
      `GF_SERVER_HTTP_ADDR=${WATCHER}`,
      `GF_SERVER_DOMAIN=${WATCHER}`,
    ]);
    expect(restarted(watched(), open)).toEqual(['grafana']);
    const { tools = [] } = emitCluster(open).clusterJson.hosts[3] ?? {};
    expect(tools.map(({ local_address }) => local_address)).toEqual([
      '127.0.0.1',
      '127.0.0.1',
      undefined,
    ]);
  });

  it('has only its open services among the ports that `doctor` names for clients', () => {
    const { clusterJson } = emitCluster(
      watched({ addresses: { ...monitoring().addresses, grafana: WATCHER } }),
    );
    expect(
      clusterJson.hosts.slice(3).flatMap(watcher => portsForClients(clusterJson, watcher)),
    ).toEqual([3000]);
  });

  it('has a tunnel for its closed services in generated/README.md, and a port to open for the others', () => {
    const page = renderReadme(
      watched({ addresses: { ...monitoring().addresses, grafana: WATCHER } }),
    );
    expect(page).toContain('-N -L 9090:127.0.0.1:9090 -L 9093:127.0.0.1:9093\n');
    expect(page).toMatch(/\| people +\| 192.168.1.20 +\| 3000 \(Grafana\) +\|/);
    expect(renderReadme(watched())).not.toContain('| people');
  });

  it('runs Grafana with anonymous access and with login disabled', () => {
    const { environment } = parse(textOf(watched(), 'docker-compose.yml')).services[
      'starrocks-grafana'
    ];
    expect(environment).toEqual(
      expect.arrayContaining([
        'GF_AUTH_ANONYMOUS_ENABLED=true',
        'GF_AUTH_DISABLE_LOGIN_FORM=true',
        'GF_AUTH_BASIC_ENABLED=false',
        'GF_SECURITY_DISABLE_INITIAL_ADMIN_CREATION=true',
      ]),
    );
  });

  it('mounts a secret file from the machine without letting Docker create a folder if it is missing', () => {
    const secret = {
      target: '/etc/alertmanager/slack-url',
      source: '/etc/starrocks/slack-url',
      text: null,
    };
    expect(
      servicesOf(watched({ alertmanager_files: [secret] }))['starrocks-alertmanager']?.volumes,
    ).toEqual([
      './files/alertmanager/conf/alertmanager.yml:/etc/alertmanager/alertmanager.yml:ro',
      {
        type: 'bind',
        source: secret.source,
        target: secret.target,
        bind: { create_host_path: false },
      },
      './data/alertmanager:/alertmanager',
    ]);
  });

  it('is described in generated/README.md, with a note while alerts have no receiver', () => {
    const unsent = 'Nobody gets the alerts yet';
    expect(renderReadme(watched())).toContain(
      'Grafana at <http://127.0.0.1:3000> shows whether the cluster is well.',
    );
    expect(renderReadme(watched())).toContain('["Prometheus, Alertmanager, Grafana"]');
    expect(renderReadme(watched())).toContain(unsent);
    expect(renderReadme(watched({ alertmanager_files: [file('route: {}\n')] }))).not.toContain(
      unsent,
    );
    expect(renderReadme(cluster())).not.toContain('Alertmanager');
  });
});

/** Programs of Prometheus that check a file, with the arguments before its path. */
const checkers = [
  ['conf/prometheus/prometheus.yml', 'promtool', 'check', 'config'],
  ['files/alertmanager/conf/alertmanager.yml', 'amtool', 'check-config'],
] as const;

describe('the generated monitoring files', () => {
  const { root } = scratch(emitCluster(watched()).files);

  for (const [path, program, ...args] of checkers) {
    const there = spawnSync(program, ['--version']).status === 0;
    it.skipIf(!there)(`${program} accepts ${path}`, () => {
      const checked = spawnSync(program, [...args, join(root, 'hosts', WATCHER, path)], {
        encoding: 'utf8',
      });
      expect(checked).toMatchObject({ status: 0, stderr: '' });
    });
  }
});

describe.skipIf(spawnSync('amtool', ['--version']).status !== 0)("the manual's receiver", () => {
  const { save } = scratch();

  it("links an alert to its entry in the cluster's repository", () => {
    const [example = ''] = codeOf(manualPage('monitoring.md'), 'yaml');
    const config: string = parse(example).monitoring.alertmanager_files['alertmanager.yml'];
    const { annotations } = parse(renderAlertRules(cluster())).groups[0].rules.find(
      ({ alert }: { alert?: string }) => alert === 'StarRocksFeDown',
    );

    const rendered = spawnSync(
      'amtool',
      [
        'template',
        'render',
        `--template.glob=${save('empty.tmpl', '')}`,
        `--template.data=${save('alerts.json', JSON.stringify({ alerts: [{ annotations }] }))}`,
        `--template.text=${parse(config).receivers[0].slack_configs[0].title_link}`,
      ],
      { encoding: 'utf8' },
    );
    expect(rendered.stdout.trim(), rendered.stderr).toBe(
      'https://github.com/OWNER/REPOSITORY/blob/main/.github/actions/deploy/docs/on-call.md#starrocksfedown',
    );
    expect(spawnSync('amtool', ['check-config', save('alertmanager.yml', config)]).status).toBe(0);
  });
});
