/** Prometheus' own tool reads what a backup writes, and the rules about it. Its time begins in 1970. */
import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { renderAlertRules, renderBackupTimeRules } from '#compiler/monitoring/alerts.ts';
import { overviewDashboard } from '#compiler/monitoring/dashboards.ts';
import { prometheusConfig } from '#compiler/monitoring/prometheus.ts';
import { cluster } from './sample.ts';
import { scratch } from './scratch.ts';

const backup = { location: '', properties: {}, secrets: {}, every: '1d', prove: '2d', keep: 14 };
const backedUp = { ...cluster(), backup };

it('a cluster without backups has no backup alert rules or dashboard panels', () => {
  expect(renderAlertRules(cluster())).not.toContain('Backup');
  expect(overviewDashboard(cluster())).not.toContain('backup');
  expect(prometheusConfig(cluster(), null)).toContain('rule_files: [alerts.yml]\n');
});

const promtool = (...args: string[]) => spawnSync('promtool', args, { encoding: 'utf8' });
const there = promtool('--version').status === 0;

describe.skipIf(!there)('the backup alerts, tested with promtool', () => {
  const { root, save } = scratch();

  /** @param times null: nobody has written the file */
  const fires = (
    times: Parameters<typeof renderBackupTimeRules>[1] | null,
    minutes: number,
    alert: string | null,
  ) => {
    const rules = save('alerts.yml', renderAlertRules(backedUp));
    const written =
      times === null ? [] : [save('backups.yml', renderBackupTimeRules('analytics', times))];
    const test = {
      interval: '10m',
      promql_expr_test: [
        {
          expr: 'count by (alertname, cluster) (ALERTS{alertstate="firing"})',
          eval_time: `${minutes}m`,
          exp_samples:
            alert === null
              ? []
              : [{ labels: `{alertname="${alert}", cluster="analytics"}`, value: 1 }],
        },
      ],
    };
    // Days at each minute take long. After five minutes, Prometheus forgets a value.
    const evaluation_interval = minutes > 3 * HOUR ? '4m' : '1m';
    const file = save(
      'test.yml',
      stringify({ rule_files: [rules, ...written], evaluation_interval, tests: [test] }),
    );
    expect(promtool('test', 'rules', file)).toMatchObject({ status: 0, stderr: '' });
  };
  const begin = new Date(0);
  const HOUR = 60;
  const at = (hours: number) => new Date(hours * HOUR * 60_000);

  it('have a valid Prometheus configuration before and after the first backup', () => {
    const config = save('prometheus.yml', prometheusConfig(backedUp, null));
    save('targets.yml', '[]\n');
    save('alerts.yml', renderAlertRules(backedUp));
    rmSync(join(root, 'backups.yml'), { force: true });
    expect(promtool('check', 'config', config)).toMatchObject({ status: 0, stderr: '' });
    save('backups.yml', renderBackupTimeRules('analytics', { last: begin, proven: null }));
    expect(promtool('check', 'config', config)).toMatchObject({ status: 0, stderr: '' });
  });

  it('fire StarRocksBackupLate only when the last daily backup is more than 36 hours old', () => {
    fires({ last: begin, proven: begin }, 36 * HOUR, null);
    fires({ last: begin, proven: begin }, 36 * HOUR + 20, 'StarRocksBackupLate');
  });

  it('fire StarRocksBackupUnreported if no backup is reported for an hour', () => {
    fires(null, HOUR - 2, null);
    fires(null, HOUR + 2, 'StarRocksBackupUnreported');
  });

  it('fire StarRocksBackupIncomplete while the newest backup is incomplete, even if it is the only one', () => {
    fires({ last: begin, proven: begin, flawed: begin }, 10, 'StarRocksBackupIncomplete');
    fires({ flawed: begin }, HOUR + 2, 'StarRocksBackupIncomplete');
  });

  it('fire StarRocksBackupUnproven if no backup has been verified, or the last verification is overdue', () => {
    fires({ last: begin, proven: null }, HOUR + 2, 'StarRocksBackupUnproven');
    fires({ last: at(70), proven: begin }, 72 * HOUR, null);
    fires({ last: at(70), proven: begin }, 74 * HOUR, 'StarRocksBackupUnproven');
  });
});
