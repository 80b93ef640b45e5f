import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { program } from '../program.ts';
import type { Project } from './project.ts';

/**
 * Runs `npm run deploy`, or another command, in its own process, and kills it at the first line that matches.
 *
 * @param moment what to wait for before the kill, for example that the step has begun
 */
export function killedAt(
  project: Project,
  line: Pick<RegExp, 'test'>,
  moment = async (): Promise<void> => undefined,
  command = 'deploy',
): Promise<void> {
  return killedProgramAt([...program(), ...command.split(' ')], project, line, moment);
}

/** @param words the words behind `node` */
export function killedProgramAt(
  words: readonly string[],
  project: Project,
  line: Pick<RegExp, 'test'>,
  moment: () => Promise<void>,
): Promise<void> {
  const key = project.keepKey();
  const files = [
    '--generated',
    project.generated,
    '--cluster',
    join(project.folder, 'cluster.yaml'),
    '--identity',
    key,
  ];
  const runner = spawn(process.execPath, [...words, '--yes', ...files], {
    stdio: ['ignore', 'pipe', 'pipe'],
    env: { ...process.env, ...project.env },
  });
  let said = '';
  let struck = false;
  const hear = (chunk: Buffer) => {
    said += chunk.toString();
    if (struck || !line.test(said)) return;
    struck = true;
    void moment().then(() => runner.kill('SIGKILL'));
  };
  runner.stdout.on('data', hear);
  runner.stderr.on('data', hear);
  return new Promise((resolve, reject) =>
    runner.once('exit', (_code, signal) =>
      signal === 'SIGKILL' ? resolve() : reject(new Error(said)),
    ),
  );
}
