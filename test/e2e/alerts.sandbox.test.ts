import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { parse } from 'yaml';
import { compile } from '#compiler/compile.ts';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import { removeFolder } from '../remove-folder.ts';
import { describeWithPrometheus, Prometheus } from './prometheus.ts';

const ALERTMANAGER = 'prometheus-alertmanager';
const ADDRESS = '127.0.71.1';
const RECEIVER = 8099;

const text = `cluster: sandbox
starrocks: { version: ${RECOMMENDED_RELEASE} }
master_host: ${ADDRESS}
default_replication_num: 1
hosts: [${ADDRESS}]
monitoring:
  host: ${ADDRESS}
  alertmanager_files:
    alertmanager.yml: |
      route: { receiver: team, group_wait: 1s }
      receivers:
        - name: team
          webhook_configs: [{ url: "http://${ADDRESS}:${RECEIVER}/" }]
`;

interface Notification {
  readonly externalURL: string;
  readonly alerts: readonly { readonly labels: Readonly<Record<string, string>> }[];
}

/** Prometheus and Alertmanager run with their compiled files, Alertmanager also with its options. */
const tests = (): void => {
  it('Alertmanager sends a critical alert to the receiver that cluster.yaml names', async () => {
    const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-alerts-'));
    const { files } = compile({ file: 'cluster.yaml', text, previous: null });
    const host = `hosts/${ADDRESS}`;
    for (const [path, file] of files ?? []) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(
        join(folder, path),
        file.text.replace(/\b(for|\w+_interval): \d+[ms]$/gm, '$1: 500ms'),
      );
    }
    const { services } = parse(files?.get(`${host}/docker-compose.yml`)?.text ?? '');
    const options: string[] = services['starrocks-alertmanager'].command;
    const inFolder = options.map(option =>
      option
        .replace('/etc/alertmanager', join(folder, host, 'files/alertmanager/conf'))
        .replace('=/alertmanager', `=${join(folder, 'data')}`),
    );

    const receiver = createServer().listen(RECEIVER, ADDRESS);
    let alertmanager: ChildProcess | undefined;
    let prometheus: Prometheus | undefined;
    try {
      alertmanager = spawn(ALERTMANAGER, inFolder, { stdio: 'ignore' });
      prometheus = new Prometheus(join(folder, host, 'conf/prometheus/prometheus.yml'), ADDRESS);
      const [request] = await once(receiver, 'request', { signal: AbortSignal.timeout(60_000) });
      const body: Notification = JSON.parse((await request.toArray()).join(''));
      expect(body.externalURL).toBe(`http://${ADDRESS}:9093`);
      expect(body.alerts[0]?.labels).toMatchObject({ cluster: 'sandbox', severity: 'critical' });
    } finally {
      await prometheus?.stop();
      alertmanager?.kill('SIGKILL');
      receiver.closeAllConnections();
      receiver.close();
      removeFolder(folder);
    }
  }, 120_000);
};

describeWithPrometheus('a cluster in which no node answers', tests, [ALERTMANAGER]);
