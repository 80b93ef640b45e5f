/** Turns the parts of a report into what the operator reads. */

import type { Advice, RemedyPlace } from '#compiler/base/way-out.ts';
import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '#deploy/base/error.ts';
import { adviceOfDiagnosis, type Diagnosis } from '#deploy/diagnose/diagnosis.ts';
import type { Deviation } from '#deploy/planner/verify/deviation.ts';
import type { Told } from './site.ts';

/** Only a refusal has ways out as values. */
type PrintedProblem = Problem & Partial<Advice> & { readonly service?: ServiceName };

export const toldOfProblem = ({
  host,
  service,
  ways_out = [],
  ...problem
}: PrintedProblem): Told => ({
  ...problem,
  ways_out,
  place: { ...(host !== null && { host }), ...(service && { service }) },
  isRefusal: true,
});

export const toldOfDiagnosis = (one: Diagnosis): Told => ({
  code: one.code,
  place: placeOf(one.node),
  message: one.seen,
  ...adviceOfDiagnosis(one),
});

export const toldOfFindings = (findings: readonly Deviation[]): Told[] =>
  findings.flatMap(({ kind, node, found, hint, ways_out }) =>
    ways_out === undefined
      ? []
      : { code: kind, place: placeOf(node), message: found, hint, ways_out },
  );

function placeOf(node: string | null): RemedyPlace {
  const [, host, service] = /^([\d.]+)(?:\/(.*))?/.exec(node ?? '') ?? [];
  return { ...(host && { host }), ...(service && { service: service as ServiceName }) };
}
