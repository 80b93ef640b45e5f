import { causeText, type Diagnosis } from '../diagnose/diagnosis.ts';
import type { Deviation } from '../verify/deviation.ts';

/** Replaces the generic hint of a dead or silent node with its diagnosed cause and fix. */
export const withDiagnosedCauses = (
  findings: readonly Deviation[],
  diagnoses: readonly Diagnosis[],
): readonly Deviation[] =>
  findings.map(one => {
    const [host] = one.node?.split('/') ?? [];
    const found = diagnoses.find(({ node }) => node === one.node || node === host);
    if (found === undefined || (one.kind !== 'dead' && one.kind !== 'silent')) return one;
    return { ...one, hint: `${causeText(found)} ${found.todo}` };
  });
