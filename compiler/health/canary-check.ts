/** The health check that puts a canary's rating into reports, and the consent that overrules that rating. */

import { type Advice, anyOf, DEPLOY, revertKey, way, worded } from '../base/way-out.ts';
import { type CanaryFacts, failure, type HealthCheck } from './health-check.ts';

/** Returns the entry of `accept_warnings` that accepts a canary. It names the release, so it never covers the next canary. */
export const canaryConsent = (release: string): string => `canary/${release}`;

export const isCanaryConsent = (entry: string): boolean =>
  /^canary\/\d+\.\d+\.\d+(?:-rc\d+)?$/.test(entry);

export const adviceToAcceptCanary = (release: string): Advice =>
  way`If you trust the release, ${worded(
    { edit: 'set', key: 'accept_warnings', value: canaryConsent(release) },
    `add \`${canaryConsent(release)}\` to \`accept_warnings\``,
  )}, and ${DEPLOY}.`;

const TAKE_BACK = way`To take it back, ${revertKey('starrocks.canary', 'delete `canary`')}, keep the earlier \`version\`, and ${DEPLOY}.`;

/** Says why a canary is worse, or why that is not known. */
export const canaryTroubleText = ({ version, verdict, reasons }: CanaryFacts): string =>
  [
    `The canary ${version} ${verdict === 'worse' ? 'is worse than' : 'cannot be compared with'} the other nodes.`,
    ...reasons,
  ].join(' ');

export const WORSE_CANARY: HealthCheck<'canary'> = {
  name: 'canary',
  subject: 'canary',
  modes: 'both',
  healthyStateText: 'a canary that works as well as the other nodes',
  failsWhen: 'when the verdict on a canary is "worse"',
  whyItMatters: 'Its release may harm all nodes.',
  advice: TAKE_BACK,
  judge: facts => {
    if (facts.verdict === 'unknown') return { level: 'unknown', message: canaryTroubleText(facts) };
    if (facts.verdict !== 'worse') return null;

    return {
      ...failure(canaryTroubleText(facts)),
      advice: anyOf(TAKE_BACK, adviceToAcceptCanary(facts.version)),
    };
  },
};
