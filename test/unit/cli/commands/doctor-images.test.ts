import { mkdirSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { afterAll, afterEach, expect, it, vi } from 'vitest';
import { checkLocalSetup } from '#deploy/cli/commands/doctor.ts';
import { Project } from '../../../e2e/project.ts';
import { keyPair } from '../../../sandbox/key-pair.ts';
import { checksOf, desired, wellMachine } from '../../planner/conditions/examined.ts';

const project = new Project(keyPair().private);
afterEach(() => vi.unstubAllEnvs());
afterAll(() => project.remove());

async function localDockerLevel(images: string, exitCodeOfDocker: number) {
  project.compile(`cluster: analytics
starrocks: { version: 4.1.8 }
master_host: 192.0.2.1
hosts: [192.0.2.1, 192.0.2.2, 192.0.2.3]
${images}`);
  const bin = join(project.folder, 'bin');
  mkdirSync(bin, { recursive: true });
  writeFileSync(join(bin, 'docker'), `#!/bin/sh\nexit ${exitCodeOfDocker}\n`, { mode: 0o755 });
  vi.stubEnv('PATH', `${bin}${delimiter}${process.env['PATH']}`);

  const files = {
    cluster: `${project.folder}/cluster.yaml`,
    knownHosts: `${project.folder}/known_hosts`,
  };
  const found = await checkLocalSetup({
    ...files,
    generated: project.generated,
    identity: project.keepKey(),
  });
  return found.find(({ check }) => check === 'Docker')?.level;
}

it("`doctor` checks this computer's Docker only if that sends the images", async () => {
  expect(await localDockerLevel('images: { over_ssh: true }', 1)).toBe('warn');
  expect(await localDockerLevel('images: { over_ssh: true }', 0)).toBe('ok');
  expect(await localDockerLevel('', 1)).toBeUndefined();
});

it('`doctor` advises no pull on machines that get their images over SSH', () => {
  const adviceFor = (cluster: typeof desired): string =>
    JSON.stringify(
      checksOf({}, { ...wellMachine(), image_ids_by_reference: {} }, cluster).find(
        ({ check }) => check === 'images',
      ),
    );

  expect(adviceFor(desired)).toContain('docker pull');
  expect(adviceFor({ ...desired, images_over_ssh: true })).toMatch(/^(?!.*pull).*over SSH/i);
});
