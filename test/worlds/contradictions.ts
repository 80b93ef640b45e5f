import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { HEALTH_CHECKS } from '#compiler/health/health-checks.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import type { Diagnosis } from '#deploy/diagnose/diagnosis.ts';
import { makePlan, type Plan } from '#deploy/planner/plan/plan.ts';
import { describeOutageOfRestart } from '#deploy/planner/rules/restarts/outage.ts';
import type { Deviation } from '#deploy/planner/verify/deviation.ts';
import { verifyCluster } from '#deploy/planner/verify/verify.ts';
import {
  type ClusterView,
  type FeNode,
  FULL_DEPLOY,
  initialRunProgress,
  readOnlyView,
} from '#deploy/planner/world/cluster-view.ts';
import { whyGateFails } from '#deploy/planner/world/gates/gates.ts';
import { isVoter, majority } from '#deploy/planner/world/nodes/member-rows.ts';
import type { World } from '#deploy/planner/world/world.ts';

/** What each command says of one world. */
export interface Opinions {
  readonly v: ClusterView;
  readonly status: readonly Deviation[];
  readonly diagnoses: readonly Diagnosis[];
  readonly plan: Plan;
}

export const opinionsOf = (desired: ClusterJson, world: World): Opinions => ({
  v: readOnlyView(desired, world),
  status: verifyCluster(desired, null, world, new Set()),
  diagnoses: diagnoseCluster(desired, world, new Map()),
  plan: makePlan(desired, world, FULL_DEPLOY),
});

/** Returns one sentence for each thing that one of `status`, `diagnose`, `plan` and the gates says, and another denies. */
export const contradictionsIn = (opinions: Opinions): string[] =>
  [statusAgainstDiagnose, diagnoseAgainstStatus, planAgainstDiagnose, gatesAgainstStatus].flatMap(
    one => one(opinions),
  );

const hostOf = (place: string | null): string => place?.split('/')[0] ?? 'cluster';

/** Whether one of these is about the node, its machine or, for a machine, one of its nodes. */
const isNamed = (place: string, all: readonly { readonly node: string | null }[]): boolean =>
  all.some(({ node }) => node === place || node === hostOf(place) || hostOf(node) === place);

/** Findings of `status` that say that a node does not do its work. */
const OUT_OF_ORDER: ReadonlySet<string> = new Set([
  ...['dead', 'silent', 'data-lost'],
  ...HEALTH_CHECKS.flatMap(({ name, frontendLoses }) => (frontendLoses === undefined ? [] : name)),
]);

const faultsOf = ({ status }: Opinions): Deviation[] =>
  status.filter(
    ({ kind, severity, health }) =>
      severity === 'error' && (OUT_OF_ORDER.has(kind) || health === 'fail'),
  );

const statusAgainstDiagnose = (opinions: Opinions): string[] =>
  faultsOf(opinions)
    .filter(({ node }) => node !== null && /^[^/]+($|\/starrocks-(fe|be|cn))/.test(node))
    .filter(({ node }) => !isNamed(node ?? '', opinions.diagnoses))
    .map(({ node, kind }) => `status finds ${kind} at ${node}, and diagnose finds nothing there`);

/**
 * Without the leader's rows `status` fails as a whole, and a run reports a machine that it cannot reach by itself. Of a
 * node whose state is unknown, `status` need only warn.
 */
function diagnoseAgainstStatus({ v, status, diagnoses }: Opinions): string[] {
  const errors = status.filter(({ severity }) => severity === 'error');
  return diagnoses
    .filter(({ node }) => v.rows !== null && v.machines.has(hostOf(node)))
    .filter(
      ({ node }) => !isNamed(node, v.world.node_answers[node]?.known === false ? status : errors),
    )
    .map(({ node, code }) => `diagnose finds ${code} at ${node}, and status finds no error there`);
}

/** Refusals that name a fault of a machine, with the diagnosis of the same fault. */
const SAME_FAULT: Readonly<Record<string, string>> = {
  E_CLOCK: 'D_CLOCK',
  E_DISK_FULL: 'D_META_DISK',
  E_DISK_LOST: 'D_DATA_LOST',
  E_OLDER_COPY: 'D_OLDER_COPY',
  E_STORAGE_LOST: 'D_DATA_LOST',
};

function planAgainstDiagnose({ v, plan, status, diagnoses }: Opinions): string[] {
  const refusals = [...plan.problems, ...plan.postponed];
  const isIdle = plan.waves.length + refusals.length === 0 && !plan.waitsForRecovery;
  const down = diagnoses.filter(
    ({ node, code }) =>
      v.machines.has(hostOf(node)) && ['D_STOPPED', 'D_DATA_LOST', 'D_OLDER_COPY'].includes(code),
  );
  const mayDeny = status.every(({ kind }) => kind !== 'unknown');
  return [
    ...(isIdle
      ? down.map(
          ({ node, code }) => `diagnose finds ${code} at ${node}, and plan has nothing to do`,
        )
      : []),
    ...refusals
      .filter(({ code }) => code in SAME_FAULT && mayDeny)
      .filter(
        ({ code, host }) =>
          !diagnoses.some(one => one.code === SAME_FAULT[code] && hostOf(one.node) === host),
      )
      .map(
        ({ code, host }) =>
          `plan refuses ${host} with ${code}, and diagnose lacks ${SAME_FAULT[code]} there`,
      ),
  ];
}

function gatesAgainstStatus(opinions: Opinions): string[] {
  const { v, status, diagnoses } = opinions;
  const faults = faultsOf(opinions).filter(({ kind }) => OUT_OF_ORDER.has(kind));
  const voters = v.rows?.frontends.filter(isVoter) ?? [];
  const votes = (node: FeNode): boolean => voters.some(row => row === node.row);
  const sound = [...v.frontends, ...v.leavingFrontends].filter(
    node => votes(node) && !isNamed(node.key, faults),
  );
  const whyNot = ({ key }: FeNode) => whyGateFails({ kind: 'quorum-without', node: key }, v);
  const needed = v.frontends.filter(
    node => sound.includes(node) && sound.length - 1 < majority(voters.length),
  );
  const isWell =
    status.length + diagnoses.length + v.world.leaving_hosts.length === 0 &&
    v.machines.size === v.desired.hosts.length;
  const spared = (isWell ? [...v.frontends, ...v.backends] : []).filter(
    node => describeOutageOfRestart(v, node) === null,
  );
  return [
    ...needed.flatMap(node =>
      whyNot(node) === null
        ? `the gate lets ${node.key} stop, and status finds no majority without it`
        : [],
    ),
    ...spared.flatMap(({ key, service }) => {
      const why =
        service.kind === 'fe'
          ? whyGateFails({ kind: 'quorum-without', node: key }, v)
          : whyGateFails(
              {
                kind: service.index === 'cn' ? 'compute-without' : 'replicas-without',
                nodes: [key],
              },
              withTabletsAsAtStart(v),
            );
      return why === null
        ? []
        : `status and diagnose find nothing, and the gate of ${key} says: ${why}`;
    }),
  ];
}

/** A run tolerates the tablets that are unhealthy when it begins. */
const withTabletsAsAtStart = (v: ClusterView): ClusterView => ({
  ...v,
  progress: initialRunProgress(v.world),
});
