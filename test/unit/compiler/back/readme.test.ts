import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { escapeMarkdownText, escapeMermaidLabel, markdownCodeSpan } from '#compiler/emit/escape.ts';
import { renderReadme } from '#compiler/emit/readme.ts';
import { be, cluster, fe, host, randomCluster, withHost } from './sample.ts';

const section = (text: string, title: string): string =>
  text.split(`\n## ${title}\n`)[1]?.split('\n## ')[0] ?? '';

/** The cells of the n-th table of a text, by row, without the head. */
const tableOf = (text: string): string[][] =>
  text
    .split('\n')
    .filter(line => line.startsWith('|'))
    .slice(2)
    .map(line =>
      line
        .split(/(?<!\\)\|/)
        .slice(1, -1)
        .map(cell => cell.trim()),
    );

describe('generated/README.md', () => {
  it('draws the machines with their services', () => {
    const two = withHost(cluster(), '192.168.1.12', () => ({
      fe: fe({ role: 'observer' }),
      be: [be(0), be(1)],
    }));
    const drawing = /```mermaid\n([\s\S]*?)```/.exec(renderReadme(two))?.[1];
    expect(drawing?.split('\n')).toEqual([
      'flowchart LR',
      '  clients(["clients"])',
      '  subgraph h0["192.168.1.10"]',
      '    f0["FE follower, bootstrap"]',
      '    b0x0[("BE")]',
      '  end',
      '  subgraph h1["192.168.1.11"]',
      '    f1["FE follower"]',
      '    b1x0[("BE")]',
      '  end',
      '  subgraph h2["192.168.1.12"]',
      '    f2["FE observer"]',
      '    b2x0[("BE")]',
      '    b2x1[("BE-1")]',
      '  end',
      '  clients -- "MySQL 9030" --> f0',
      '  clients -- "MySQL 9030" --> f1',
      '  clients -- "MySQL 9030" --> f2',
      '',
    ]);
  });

  it('draws a dozen machines and counts the rest', () => {
    const many = cluster({
      hosts: Array.from({ length: 30 }, (_, index) => host(`10.0.0.${index + 1}`)),
    });
    const text = renderReadme(many);
    expect(text.match(/subgraph /g)).toHaveLength(12);
    expect(text).toContain('more["and 18 more"]');
    expect(section(text, 'Ports to open')).toContain('10.0.0.5, and 25 more');
  });

  it('has a row for every service, with its role and its ports', () => {
    const two = withHost(cluster(), '192.168.1.11', () => ({
      be: [be(0), be(1)],
      labels: { location: 'rack:r_1' },
      maintenance: true,
    }));
    expect(tableOf(section(renderReadme(two), 'Machines')).slice(0, 5)).toEqual([
      ['192.168.1.10', '', 'starrocks-fe', 'follower, bootstrap', '', '', '', '', ''],
      ['192.168.1.10', '', 'starrocks-be', 'BE', '9060', '8040', '9050', '8060', '9070'],
      [
        '192.168.1.11 (in maintenance)',
        'rack:r\\_1',
        'starrocks-fe',
        'follower',
        '',
        '',
        '',
        '',
        '',
      ],
      [
        '192.168.1.11 (in maintenance)',
        'rack:r\\_1',
        'starrocks-be',
        'BE',
        '9060',
        '8040',
        '9050',
        '8060',
        '9070',
      ],
      [
        '192.168.1.11 (in maintenance)',
        'rack:r\\_1',
        'starrocks-be-1',
        'BE',
        '9061',
        '8041',
        '9051',
        '8061',
        '9071',
      ],
    ]);
  });

  it('says how to connect', () => {
    const text = section(renderReadme(cluster()), 'Connect');
    expect(text).toContain('\n    mysql -h 192.168.1.10 -P 9030 -u root -p\n');
    expect(text).toContain(
      '\n    jdbc:mysql:loadbalance://192.168.1.10:9030,192.168.1.11:9030,192.168.1.12:9030/\n',
    );
    expect(text).toContain('-T FILE http://192.168.1.10:8030/api/DATABASE/TABLE/_stream_load\n');
    expect(section(renderReadme(cluster({ password_env: null })), 'Connect')).toContain(
      '-P 9030 -u root\n',
    );
  });

  it('lists ports that are set only in a conf file, such as arrow_flight_port', () => {
    const flight = { arrow_flight_port: 9408 };
    const of = cluster({
      hosts: [host('192.168.1.10', { fe: fe({ conf_ports: flight }), be: [be(0), be(1)] })],
    });
    expect(tableOf(section(renderReadme(of), 'Ports to open'))[0]).toEqual([
      'clients',
      'FE machines',
      '9030 (MySQL), 8030 (HTTP), 9408 (arrow\\_flight\\_port)',
    ]);
  });

  it('says which ports to open between which machines', () => {
    const apart = cluster({
      hosts: [
        host('192.168.1.10', { be: [] }),
        host('192.168.1.11', { fe: null, be: [be(0), be(1)] }),
      ],
    });
    const [fes, bes] = ['FE machines', 'BE machines'];
    const text = section(renderReadme(apart), 'Ports to open');
    expect(text).toContain('FE machines: 192.168.1.10. BE machines: 192.168.1.11.\n');
    expect(tableOf(text)).toEqual([
      ['clients', fes, '9030 (MySQL), 8030 (HTTP)'],
      ['clients that load', bes, '8040, 8041 (stream load is redirected there)'],
      [fes, fes, '9010, 8030, 9020, 9030'],
      [fes, bes, '9050, 9051, 9060, 9061, 8060, 8061, 8040, 8041'],
      [bes, fes, '9020, 9030, 8030'],
      [bes, bes, '8060, 8061, 9060, 9061, 8040, 8041'],
      ['Prometheus', fes, '8030'],
      ['Prometheus', bes, '8040, 8041'],
      ['the machine that deploys', 'every machine', '22 (SSH, which carries the SQL too)'],
    ]);
  });

  it('says what must never be done by hand', () => {
    const text = section(renderReadme(cluster()), 'By hand');
    expect(text).toContain('Never start a reinstalled `192.168.1.10`');
    expect(text.match(/^- Never /gm)).toHaveLength(6);
    expect(text).toContain('to `/opt/starrocks-ha` on its machine');
  });

  it('has a row for each service and no broken table, in any cluster', async () => {
    await fc.assert(
      fc.property(randomCluster, of => {
        const services = of.hosts.reduce(
          (sum, one) => sum + (one.fe === null ? 0 : 1) + one.be.length,
          0,
        );
        const [machines, ports] = section(renderReadme(of), 'Machines').split(
          'All FEs have the same ports',
        );
        expect(tableOf(machines ?? '').map(row => row.length)).toEqual(Array(services).fill(9));
        expect(tableOf(ports ?? '')).toEqual([['8030', '9020', '9030', '9010']]);
      }),
      { numRuns: 50 },
    );
  });
});

describe('user-supplied text in generated/README.md', () => {
  it('is escaped so that it cannot become markup, a link, a table cell or a heading', () => {
    expect(escapeMarkdownText('a|b <img src=x> [l](u) `c` *d* _e_\n# f & g')).toBe(
      'a\\|b &lt;img src=x\\> \\[l\\]\\(u\\) \\`c\\` \\*d\\* \\_e\\_ \\# f &amp; g',
    );
  });

  it('cannot break out of a code span', () => {
    expect(markdownCodeSpan('/opt/a')).toBe('`/opt/a`');
    expect(markdownCodeSpan('a ` b `` c')).toBe('``` a ` b `` c ```');
    expect(markdownCodeSpan('a\n\n# b')).toBe('`a # b`');
  });

  it('cannot break out of a label in the Mermaid diagram', () => {
    expect(escapeMermaidLabel('192.168.1.10')).toBe('192.168.1.10');
    expect(escapeMermaidLabel('a"] --> b')).toBe('a#34;#93; --#62; b');
    expect(escapeMermaidLabel('a\nclick h0')).toBe('a#10;click h0');
  });
});
