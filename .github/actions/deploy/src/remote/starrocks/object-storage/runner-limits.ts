/**
 * A request to the storage passes through a machine, but its TLS, its signature and its tunnel are those of the computer
 * that runs this program. A failure of these says nothing about the nodes, which have their own.
 */
import { DeployError } from '../../../base/error.ts';
import { ALLOW_FORWARDING_HINT } from '../../../planner/conditions/network.ts';
import { isForwardingForbidden } from '../../ssh/connection.ts';
import type { MachineRoute } from '../cluster-state.ts';
import { type StorageAnswer, storageErrorCode } from './storage-errors.ts';

/** This computer cannot ask the storage. Work that needs the answer fails, and a health check says "not tested". */
export class RunnerLimitError extends DeployError {}

interface RunnerLimit {
  /** A clause. */
  readonly reason: string;
  readonly hint: string;
}

/** OpenSSL's codes for a certificate that leads to no CA of this computer. */
const UNKNOWN_CA = /SELF_SIGNED|UNABLE_TO|CERT_UNTRUSTED/;
/** Node refuses protocols and keys that the nodes may accept, and has no client certificate. */
const TLS_OF_NODE_JS =
  /protocol version|unsupported protocol|handshake failure|renegotiation|too (small|weak)|certificate required/;

/** If the clocks agree within this time, the machine's own requests meet the same judgement of their time as ours. */
const SAME_CLOCK_MS = 60_000;

function clockLimit({ address, clock_skew_ms }: MachineRoute): RunnerLimit | null {
  const skewMs = Math.abs(clock_skew_ms);
  if (skewMs <= SAME_CLOCK_MS) return null;

  return {
    reason: `its clock differs from that of ${address} by ${Math.round(skewMs / 1000)} s`,
    hint: 'Set the clock of the computer that runs this command.',
  };
}

/** Returns the limit that has kept this computer from getting any answer; null if the nodes would get none either. */
export function limitOfConnection(error: unknown, machine: MachineRoute): RunnerLimit | null {
  if (isForwardingForbidden(error))
    return {
      reason: `the SSH server of ${machine.address} forwards no connection there`,
      hint: `${ALLOW_FORWARDING_HINT}.`,
    };

  const { code = '', message } = error as NodeJS.ErrnoException;
  if (UNKNOWN_CA.test(code))
    return {
      reason: `it does not know the CA of the certificate (${message.replace(/[;.:].*/s, '')})`,
      hint: 'For a private CA, put its certificate into the run’s NODE_EXTRA_CA_CERTS. The FEs and BEs must trust it too.',
    };

  const [refusedByTls] = TLS_OF_NODE_JS.exec(message) ?? [];
  if (refusedByTls !== undefined)
    return {
      reason: `it cannot agree on TLS with the server (${refusedByTls})`,
      hint: 'Let the storage accept TLS 1.2 or later without a client certificate, and give it a key of at least 2048 bits.',
    };

  return /CERT_HAS_EXPIRED|CERT_NOT_YET_VALID/.test(code) ? clockLimit(machine) : null;
}

/** Returns the limit for which the storage has refused a request; null if it would refuse the nodes too. */
export function limitOfRefusal(refusal: StorageAnswer, machine: MachineRoute): RunnerLimit | null {
  if (refusal.status === 501 && refusal.url.searchParams.has('list-type'))
    return {
      reason: 'it lists with ListObjectsV2, which the service refuses',
      hint: 'Update the service to a release that has it.',
    };
  return storageErrorCode(refusal) === 'RequestTimeTooSkewed' ? clockLimit(machine) : null;
}

export const runnerLimitError = (place: string, { reason, hint }: RunnerLimit): RunnerLimitError =>
  new RunnerLimitError({
    code: 'E_STORAGE',
    message: `This computer cannot ask the object storage at ${place}: ${reason}.`,
    hint,
  });
