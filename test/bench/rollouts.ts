import { interruptionText } from '#deploy/report/interruption-text.ts';
import type { RunInput } from '#deploy/run/prepare-run.ts';
import { type ClusterOptions, clusterYaml, type Machines } from '../e2e/cluster-yaml.ts';
import { Project } from '../e2e/project.ts';
import { labAvailable } from '../lab/available.ts';
import { startLab } from '../lab/lab.ts';
import { importReleases } from '../lab/starrocks-images.ts';
import { Sandbox } from '../sandbox/sandbox.ts';

const [OLDER, NEWER] = ['4.0.16', '4.1.8'] as const;
/** Without a leader, a real cluster elects the next one within one to two seconds. */
const PACE = { STANDIN_SPEED: '8', STANDIN_START_MS: '400', STANDIN_ELECTION_MS: '1500' };

/**
 * Measures what clients notice of each kind of rollout over three FEs and three BEs. Each run writes rows meanwhile, and
 * reads them back at its end.
 */
export async function rollouts(): Promise<string[]> {
  const sandbox = await Sandbox.start({
    hosts: 3,
    first: 1,
    network: '127.0.27',
    version: OLDER,
    env: PACE,
  });
  const told = ['in the sandbox', ...(await overAll(sandbox).finally(() => sandbox.stop()))];
  const available = await labAvailable();
  if (!available.ok) return [...told, `not measured in the lab: ${available.why}`];
  const lab = await startLab({ hosts: 3, docker: true });
  try {
    await importReleases(lab, [OLDER, NEWER], PACE);
    return [...told, 'in the lab', ...(await overAll(lab))];
  } finally {
    await lab.stop();
  }
}

async function overAll(stage: Machines & { readonly privateKey: string }): Promise<string[]> {
  const project = new Project(stage.privateKey);
  const run = async (
    name: string,
    options: ClusterOptions,
    mode: RunInput['mode'] = 'deploy',
  ): Promise<string> => {
    project.compile(clusterYaml(stage, options));
    project.commit(name);
    const start = performance.now();
    const { outcome, interruption } = await project.run(mode, { checkWrites: true, reason: name });
    const told =
      interruption === undefined ? 'nothing was running yet' : interruptionText(interruption);
    return `  ${name}, ${outcome} in ${((performance.now() - start) / 1000).toFixed(0)} s: ${told}`;
  };
  const defaults = { be_conf: { load_process_max_memory_limit_percent: '25' } };
  const both = { defaults: { ...defaults, fe_conf: { qe_max_connection: '4000' } } };
  try {
    return [
      await run('first deploy', { version: OLDER }),
      await run('all BEs', { version: OLDER, defaults }),
      await run('all FEs', { version: OLDER, ...both }),
      await run('reboot of all machines', { version: OLDER, ...both }, 'reboot'),
      await run(`${OLDER} to ${NEWER}`, { version: NEWER, ...both }),
      await run(`back to ${OLDER}`, { version: OLDER, ...both }),
    ];
  } finally {
    project.remove();
  }
}
