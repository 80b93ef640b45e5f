import { execFileSync } from 'node:child_process';
import { describeUnless } from '../left-out.ts';

function isInstalled(program: string): boolean {
  try {
    execFileSync('sh', ['-c', 'command -v "$0"', program], { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
}

/** Declares a suite that needs these programs. */
export function describeWith(programs: readonly string[], name: string, tests: () => void): void {
  const missing = programs.find(program => !isInstalled(program));
  describeUnless(missing === undefined ? null : `${missing} is missing`, name, tests);
}
