/** These rules let the BEs ask for a login on their HTTP port, without locking out anybody who reads their metrics. */

import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { METRICS_USER } from '#compiler/contract/http-login.ts';
import {
  type ClusterView,
  isSelectedAndReachable,
  requestIncludesHost,
  staleFiles,
} from '../../world/cluster-view.ts';
import {
  awaitsDefaultLogin,
  hostOfPrometheusWithLogin,
  readersWithoutLogin,
  recordedReadersOf,
  runsPrometheus,
} from '../../world/firewall/http-login.ts';
import type { ObservedMachine } from '../../world/machines/observed-machine.ts';
import type { Operation } from '../../world/operation.ts';
import type { PlannerDecision } from '../../world/step.ts';
import { uploadIfMissing } from '../proxies-and-monitoring.ts';
import { runStepsDecisionOrNull } from '../rule.ts';
import { machineStep, nodeStep } from '../step-builders.ts';

/**
 * Gives the Prometheus of `monitoring` a StarRocks user. A run that may not create users writes only the password,
 * because Prometheus reads no BE without that file.
 */
export function createMetricsLoginRule(view: ClusterView): PlannerDecision | null {
  const declared = hostOfPrometheusWithLogin(view.desired);
  if (declared === undefined || !requestIncludesHost(view.request, declared.address)) return null;

  const host = declared.address;
  const machine = view.machines.get(host);
  const login = view.rows?.lacks_user_admin ? 'password-only' : 'created';
  if (machine === undefined || [login, 'created'].includes(machine.metrics_login ?? ''))
    return null;

  // The file comes last, so that the next run repeats a step that was cut off.
  const operations: Operation[] = [
    ...(login === 'created'
      ? [{ kind: 'sql', statement: { kind: 'createMetricsUser' } } as const]
      : []),
    ...scrapeConfigOperations(declared, machine),
    { kind: 'writeMetricsLogin', host, login },
  ];
  return runStepsDecisionOrNull('give Prometheus a login', [
    machineStep(host, 'enrol', `it reads the BEs' metrics as ${METRICS_USER}`, operations),
  ]);
}

/** Before a bootstrap: a machine may still have the login that its Prometheus had in a cluster whose FEs are gone. */
export function forgetMetricsLogin(view: ClusterView): PlannerDecision | null {
  const host = hostOfPrometheusWithLogin(view.desired)?.address;
  if (host === undefined || !requestIncludesHost(view.request, host)) return null;
  if (view.machines.get(host)?.metrics_login !== 'created') return null;

  return runStepsDecisionOrNull('reset the login of Prometheus', [
    machineStep(host, 'enrol', `the new cluster has no user ${METRICS_USER} yet`, [
      { kind: 'writeMetricsLogin', host, login: 'password-only' },
    ]),
  ]);
}

const SCRAPE_CONFIG = 'conf/prometheus/prometheus.yml';

/** A running Prometheus must send the login before the first BE restarts. Its other files follow after the last one. */
function scrapeConfigOperations(host: CompiledHost, machine: ObservedMachine): Operation[] {
  if (!runsPrometheus(machine) || !staleFiles(host, machine).includes(SCRAPE_CONFIG)) return [];

  return [
    ...uploadIfMissing(host, machine),
    { kind: 'refresh', host: host.address, digest: host.digest, only_paths: [SCRAPE_CONFIG] },
  ];
}

/** Tells each BE's start script whether the login must wait. A reader of one BE needs all of them, also the new ones. */
export function noteReadersWithoutLoginRule(view: ClusterView): PlannerDecision | null {
  const steps = view.backends.filter(isSelectedAndReachable).flatMap(node => {
    const readers = awaitsDefaultLogin(node) ? readersWithoutLogin(view) : [];
    if (readers.join() === recordedReadersOf(node).join()) return [];

    const reason =
      readers.length === 0
        ? 'nobody needs its metrics without a login any more'
        : `${readers.join(', ')} could not read its metrics with \`enable_http_auth\``;
    return nodeStep(node, 'exempt', reason, [
      {
        kind: 'writeRecord',
        name: 'readers',
        host: node.host.address,
        service: node.service.name,
        value: readers,
      },
    ]);
  });
  return runStepsDecisionOrNull('note who reads metrics without a login', steps);
}
