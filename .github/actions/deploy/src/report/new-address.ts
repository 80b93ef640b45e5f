import type { Deviation } from '../planner/verify/deviation.ts';
import { indexOfAddress } from './addresses.ts';
import type { RunReport } from './run-report.ts';

/** Whether a finding is only the missing row of a node with a new address, or its row at the old one. */
export function followsFromNewAddress(
  { diagnoses }: RunReport,
  { kind, node }: Deviation,
): boolean {
  const address = node?.replace(/:\d+$/, '').replace(/^\[|\]$/g, '') ?? '';
  return diagnoses.some(
    diagnosis =>
      diagnosis.code === 'D_OLD_ADDRESS' &&
      ((kind === 'missing' && diagnosis.node === node) ||
        (kind === 'stranger' && indexOfAddress(diagnosis.seen, address) >= 0)),
  );
}
