import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import type { Machine } from './cluster.ts';
import type { Project } from './project.ts';

/** Returns a command that copies the host's folder there, as a person would. */
export function copyCommand(
  { generated }: Project,
  { address, deployDir }: Pick<Machine, 'address' | 'deployDir'>,
): string {
  const files = execFileSync('tar', ['-c', '-C', join(generated, 'hosts', address), '.']).toString(
    'base64',
  );
  return `mkdir -p ${deployDir} && echo ${files} | base64 -d | tar -x -C ${deployDir}`;
}
