import { describe, expect, it } from 'vitest';
import { readCluster } from '#compiler/read.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { clusterOf } from './reading.ts';

const text = (cluster: string, ...hosts: string[]): string =>
  `cluster: ${cluster}
starrocks: { version: 4.1.8 }
master_host: 192.0.2.1
default_replication_num: 1
hosts:
${hosts.map(host => `  - ${host}\n`).join('')}`;

/** What is said about the cluster `production` beside `staging`. */
function beside(staging: readonly string[], production: readonly string[]): string[] {
  const { cluster, diagnostics } = readCluster({
    file: 'clusters/production/cluster.yaml',
    text: text('production', ...production),
    previous: undefined,
    others: [
      { file: 'clusters/staging/cluster.yaml', cluster: clusterOf(text('staging', ...staging)) },
    ],
  });
  expect(cluster === null).toBe(diagnostics.some(({ severity }) => severity === 'error'));
  return diagnostics.map(
    ({ line, column, code, message }) => `${line}:${column} ${code} ${message}`,
  );
}

describe('two clusters of one repository', () => {
  it('may not have the same machine, also with other ports, and both are named', () => {
    const ports =
      '{ be_port: 19060, be_http_port: 18040, heartbeat_service_port: 19050, brpc_port: 18060 }';
    expectDiagnostics(
      beside(
        ['192.0.2.1', '192.0.2.2'],
        ['192.0.2.1', `{ address: 192.0.2.2, fe: none, ports: ${ports} }`],
      ),
      ['6:5 E_MACHINE_SHARED', '7:16 E_MACHINE_SHARED'],
    );
  });

  it('may use the same private address behind different bastions', () => {
    const through = (bastion: string) =>
      `{ address: 192.0.2.1, ssh: { bastion: { host: ${bastion} } } }`;
    expect(beside([through('a.example')], [through('b.example')])).toEqual([]);
    expect(beside([through('a.example')], [through('a.example')])).toHaveLength(1);
  });
});
