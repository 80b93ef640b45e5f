import { describe, expect, it } from 'vitest';
import { diagnose, withHost, withLine } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { read } from './reading.ts';

const alone = 'be: none';
const WATCHED = 'monitoring: { host: 192.168.1.13 }\n';

const quiet = (text: string) => {
  const { cluster, diagnostics } = read(text);
  expect(diagnostics).toEqual([]);
  return cluster;
};

describe('the `monitoring` setting of cluster.yaml', () => {
  it('needs only the address of a host, which need not run an FE or BE', () => {
    const watched = quiet(withHost(alone) + WATCHED);
    expect(watched?.images).toMatchObject({
      prometheus: 'prom/prometheus:v3.17.0',
      alertmanager: 'prom/alertmanager:v0.35.1',
      grafana: 'grafana/grafana:13.4.1',
    });
    expect(watched?.hosts.map(({ monitoring }) => monitoring)).toEqual([
      null,
      null,
      null,
      {
        addresses: { prometheus: '127.0.0.1', alertmanager: '127.0.0.1', grafana: '127.0.0.1' },
        ports: { prometheus: 9090, alertmanager: 9093, grafana: 3000 },
        retention: '15d',
        alertmanager_files: [],
      },
    ]);
  });

  it('opens only the services that `open` lists, and refuses another word there', () => {
    const opening = (list: string) => withLine(`monitoring: { host: 192.168.1.12, open: ${list} }`);
    expect(quiet(opening('[grafana]'))?.hosts[2]?.monitoring?.addresses).toEqual({
      prometheus: '127.0.0.1',
      alertmanager: '127.0.0.1',
      grafana: '192.168.1.12',
    });
    for (const list of ['[graphana]', '[10.0.5.0/24]', 'true'])
      expect(diagnose(opening(list))).toEqual([expect.stringMatching(/^8:\d+ E_/)]);
  });

  it('uses a Grafana image from a mirror registry if `images.grafana` names one', () => {
    const file = `${withLine('images: { grafana: "mirror:5000/grafana:13.4.0" }')}monitoring: { host: 192.168.1.12 }\n`;
    expect(quiet(file)?.images.grafana).toBe('mirror:5000/grafana:13.4.0');
  });

  it.each([
    [
      'a machine that is no host',
      withLine('monitoring: { host: 192.168.1.20 }'),
      '8:21 E_MONITORING_HOST',
    ],
    ['a name', withLine('monitoring: { host: grafana.internal }'), '8:21 E_MONITORING_HOST'],
    [
      'a port that StarRocks has there',
      withLine('monitoring: { host: 192.168.1.12, ports: { grafana: 8030 } }'),
      '8:53 E_PORT_COLLISION @ 7:5',
    ],
    [
      'an image without a release',
      withLine('images: { prometheus: mirror/prometheus }'),
      '8:23 E_IMAGE',
    ],
    [
      'a path as the name of a file',
      withLine('monitoring: { host: 192.168.1.12, alertmanager_files: { /etc/a: /etc/b } }'),
      '8:57 E_FILE_PLACE',
    ],
  ])('refuses %s', (_what, text, expected) => {
    expectDiagnostics(diagnose(text), [expected]);
  });

  const withConfig = (line: string): string =>
    withLine(
      `monitoring:\n  host: 192.168.1.12\n  alertmanager_files:\n    alertmanager.yml: |\n      ${line}`,
    );

  it.each([
    ['smtp_auth_password: hunter2', 'smtp_auth_password'],
    ['global: { slack_api_url: "https://example.com/x" }', 'slack_api_url'],
    ['- api_url: https://hooks.slack.com/services/T/B/X', 'api_url'],
    ['- "routing_key": abc', 'routing_key'],
  ])('refuses a secret in git, and does not repeat it: %s', (line, key) => {
    const [message, ...others] = diagnose(withConfig(line));
    expect(others).toEqual([]);
    expect(message).toContain(`E_PASSWORD \`${key}\` would be in git`);
    expect(message).toContain(`Write \`${key}_file: /etc/alertmanager/NAME\``);
    expect(message).not.toMatch(/hunter2|services\/T|abc/);
  });

  it.each([
    'smtp_auth_password_file: /etc/alertmanager/password',
    'opsgenie_api_url: https://api.opsgenie.com/',
  ])('accepts an Alertmanager line that holds no secret: %s', line => {
    expect(diagnose(withConfig(line))).toEqual([]);
  });
});
