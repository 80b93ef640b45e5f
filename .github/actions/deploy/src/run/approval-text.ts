import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { DeployError } from '../error.ts';
import type { Approval, ApprovedStep } from '../plan/approval.ts';

/**
 * Packs an approval into one word, for the output `approval` of a plan. As an input it becomes an environment variable,
 * which Linux limits to 128 KiB; plain JSON exceeds that with 900 services.
 */
export const approvalText = (approval: Approval): string =>
  deflateRawSync(JSON.stringify(approval), { level: 9 }).toString('base64');

/** Limits the unpacked size, because a short input could unpack to an enormous text. */
const UNPACKED = 64 * 2 ** 20;

/** Reads the text that `approvalText` wrote; '' gives null. @throws DeployError E_APPROVAL */
export function readApproval(text: string): Approval | null {
  if (text.trim() === '') return null;
  const value = parsed(text);
  if (isApproval(value)) return value;
  throw new DeployError({
    code: 'E_APPROVAL',
    message: 'The input `approved` is not the output of a plan.',
    hint: 'Pass the output `approval` of the plan job, as deploy.yml does.',
  });
}

function parsed(text: string): unknown {
  try {
    const packed = Buffer.from(text.trim(), 'base64');
    return JSON.parse(inflateRawSync(packed, { maxOutputLength: UNPACKED }).toString('utf8'));
  } catch {
    return null;
  }
}

const isApproval = (value: unknown): value is Approval =>
  isRecord(value) &&
  value['format'] === 1 &&
  typeof value['tree'] === 'string' &&
  typeof value['digest'] === 'string' &&
  Array.isArray(value['steps']) &&
  value['steps'].every(isStep);

const isStep = (value: unknown): value is ApprovedStep =>
  isRecord(value) &&
  typeof value['action'] === 'string' &&
  ['host', 'service', 'digest', 'outage'].every(name => value[name] === null || typeof value[name] === 'string');

const isRecord = (value: unknown): value is Record<string, unknown> => typeof value === 'object' && value !== null;
