import { execFileSync } from 'node:child_process';
import { describe, it } from 'vitest';

function isInstalled(program: string): boolean {
  try {
    execFileSync('sh', ['-c', 'command -v "$0"', program], { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  }
}

/** A suite that needs these programs: skipped where one is not installed, and failed there with `LAB=required`. */
export function describeWith(programs: readonly string[], name: string, tests: () => void): void {
  const missing = programs.find(program => !isInstalled(program));
  if (missing === undefined) return void describe(name, tests);
  if (process.env['LAB'] !== 'required') return void describe.skip(`${name} (left out: ${missing} is missing)`, tests);
  describe(name, () => {
    it(`finds ${missing} installed, as LAB=required demands`, () => {
      throw new Error(`there is no ${missing}; .ci/run installs it`);
    });
  });
}
