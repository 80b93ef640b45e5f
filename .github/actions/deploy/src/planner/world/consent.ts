/*
 * A consent for one run works as its key in cluster.yaml does, so the planner and the proof read one value. It is no part
 * of the declaration: digests, and the steps that wait for the restart window, do without it.
 */
import {
  type Advice,
  anyOf,
  command,
  phrase,
  type RemedyPhrase,
  way,
  yamlLine,
} from '#compiler/base/way-out.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../../base/error.ts';
import type { Consent } from '../../base/verbs.ts';
import type { ClusterView, RunRequest } from './cluster-view.ts';

type ClusterOfRun = ClusterJson & {
  readonly one_run?: { readonly consents: readonly Consent[]; readonly declared: ClusterJson };
};

export function withConsents(declared: ClusterJson, consents: readonly Consent[]): ClusterOfRun {
  if (consents.length === 0) return declared;

  return {
    ...declared,
    ...(consents.includes('allow-outage') && { allow_outage: true }),
    ...(consents.includes('interrupt-jobs') && { interrupt_jobs: true }),
    one_run: { consents, declared },
  };
}

export const withoutConsents = (cluster: ClusterOfRun): ClusterJson =>
  cluster.one_run?.declared ?? cluster;

export const consentsOf = (cluster: ClusterOfRun): readonly Consent[] =>
  cluster.one_run?.consents ?? [];

/** The other tasks belong to a deploy, or to a verb that takes no consent and whose work a deploy does too. */
const VERBS_WITH_CONSENT = ['restart', 'reboot', 'rejoin', 'drop', 'stop', 'adopt'] as const;

const verbOf = ({ intent }: RunRequest) =>
  VERBS_WITH_CONSENT.find(verb => verb === intent) ?? 'deploy';

type Run = Pick<ClusterView, 'desired' | 'request'>;

/** Returns the command of this run with one more consent. It keeps the selection, so that it changes nothing else. */
function commandWithConsent({ desired, request }: Run, consent: Consent): RemedyPhrase {
  const { hosts, service, commandBeforeReboot } = request;
  const verb = verbOf(request);
  const place = {
    ...(hosts !== null && { host: [...hosts].join(',') }),
    ...(service !== null && { service }),
  };
  const options = Object.fromEntries([...consentsOf(desired), consent].map(name => [name, '']));

  const isHeldToWindow = verb === 'deploy' && desired.restart_window !== undefined;
  const when = isHeldToWindow ? ' while the restart window is open' : '';
  const sameCommand = commandBeforeReboot === undefined ? '' : ' with the same `--before`';
  return phrase`${command(verb, place, options)}${sameCommand}${when}`;
}

export const adviceToAllowOutage = (run: Run): Advice =>
  anyOf(
    way`To accept the outage once, run ${commandWithConsent(run, 'allow-outage')}.`,
    way`${yamlLine('allow_outage', true)} in cluster.yaml accepts every outage.`,
  );

/** Adds the last way out to a problem about running jobs. */
export function withAdviceToInterruptJobs(run: Run, problem: Problem & Partial<Advice>): Problem {
  if (problem.code !== 'E_JOBS_RUNNING') return problem;

  const { hint, ways_out = [] } = problem;
  const interrupt = way`To interrupt them, run ${commandWithConsent(run, 'interrupt-jobs')}.`;
  return { ...problem, ...anyOf({ hint, ways_out }, interrupt) };
}
