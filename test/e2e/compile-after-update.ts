import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { runIn } from './command-line.ts';
import type { Project } from './project.ts';

/**
 * Compiles the repository of an earlier version with this one, and leaves the ports open. Unlike `Project.compile`, the
 * command keeps the digests of the old generated/.
 */
export async function compileAfterUpdate(project: Project): Promise<void> {
  appendFileSync(join(project.folder, 'cluster.yaml'), 'firewall: false\n');
  const { code, screen } = await runIn({ folder: project.folder, env: {} }, 'compile');
  expect(code, screen).toBe(0);
  project.commit('Update');
}
