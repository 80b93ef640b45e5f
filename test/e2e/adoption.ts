import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, vi } from 'vitest';
import { $ } from 'zx';
import { KNOWN_HOSTS_FILE } from '#deploy/remote/repository/known-hosts-file.ts';
import { must } from '../lab/hardship.ts';
import { type Lab, type LabHost, startLab } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { imageOf, importStarRocks, KINDS } from '../lab/starrocks-images.ts';
import { unpackRelease } from '../old-release.ts';
import { type Cluster, column } from './cluster.ts';
import { withoutFirewallLine } from './cluster-yaml.ts';
import { imported } from './imported.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';
import type { Project } from './project.ts';

const version = storyRelease();
const waits = { timeout: patience(90_000), interval: 500 };

/**
 * What the containers of a machine mount from the paths that a deploy uses: the conf file, that file and a start script,
 * or the whole conf folder. With the folder, their data also has another path than in our containers.
 */
export type Mounts = 'file' | 'script' | 'folder';

async function runByHand(
  host: LabHost,
  kind: 'fe' | 'be',
  mounts: Mounts,
  more = '',
): Promise<void> {
  const [there, home, image] = [host.deployDir, `/opt/starrocks/${kind}`, imageOf(kind, version)];
  const [folder, key] = kind === 'fe' ? ['meta', 'meta_dir'] : ['storage', 'storage_root_path'];
  const [conf, script] = [`${there}/conf/${kind}`, `${there}/run/bin/${kind}-entrypoint.sh`];
  const data = mounts === 'folder' ? `/data/${folder}` : `${home}/${folder}`;
  const start = `${home}/bin/start_${kind}.sh --logconsole ${more}`;
  const volumes = [
    `${there}/data/${kind}/${folder}:${data}`,
    mounts === 'folder' ? `${conf}:${home}/conf` : `${conf}/${kind}.conf:${home}/conf/${kind}.conf`,
    ...(mounts === 'script' ? [`${script}:/${kind}-entrypoint.sh`] : []),
  ];
  const commands = [
    `mkdir -p ${conf} ${there}/data/${kind}/${folder}`,
    `docker run --rm -v ${conf}:/out ${image} cp -R ${home}/conf/${mounts === 'folder' ? '.' : `${kind}.conf`} /out`,
    `sed -i s/8192m/512m/ ${conf}/${kind}.conf`,
    `printf '\\n%s\\n' 'priority_networks = ${host.address}/32' '${key} = ${data}' >>${conf}/${kind}.conf`,
    ...(mounts === 'script'
      ? [`mkdir -p ${there}/run/bin`, `echo 'exec ${start}' >${script}`]
      : []),
    `docker run -d --name starrocks-${kind} --network host --restart unless-stopped -v ${volumes.join(' -v ')} ${image} ` +
      (mounts === 'script' ? `bash /${kind}-entrypoint.sh` : start),
  ];
  await must(host, commands.join(' && '));
}

export async function startAllByHand(
  cluster: Cluster<LabHost>,
  machines: readonly Mounts[],
): Promise<void> {
  const first = cluster.host(0);
  const sql = (statement: string) => cluster.sql(first, statement);
  const become = (nodes: string, count: number) =>
    vi.waitFor(
      async () =>
        expect(column(await sql(`SHOW ${nodes}`), 'Alive')).toEqual(Array(count).fill('true')),
      waits,
    );
  for (const [index, mounts] of machines.entries()) {
    const host = cluster.host(index);
    if (host !== first) await sql(`ALTER SYSTEM ADD FOLLOWER '${host.address}:9010'`);
    await runByHand(host, 'fe', mounts, host === first ? '' : `--helper ${first.address}:9010`);
    await runByHand(host, 'be', mounts);
    await become('FRONTENDS', index + 1);
    await sql(`ALTER SYSTEM ADD BACKEND '${host.address}:9050'`);
  }
  await become('BACKENDS', machines.length);
}

/** A cluster that was made with `docker run`, and has rows. */
export interface MadeByHand {
  readonly cluster: LabCluster;
  /** As `import` has written it. It is compiled and committed. */
  readonly clusterYaml: string;
}

/** Gives the suite that calls it a lab with such a cluster, and hands that to `ready` before the first test. */
export function madeByHand(
  machines: readonly Mounts[],
  ready: (made: MadeByHand) => unknown,
): void {
  let lab: Lab | undefined;
  let cluster: LabCluster | undefined;

  beforeAll(async () => {
    lab = await startLab({ hosts: machines.length, docker: true });
    await importStarRocks(lab, version);
    cluster = new LabCluster(lab, { version });
    await startAllByHand(cluster, machines);
    await cluster.client();
    const clusterYaml = (await imported(cluster, lab.knownHosts)).clusterYaml;
    // The program's commands look for the host keys here.
    cpSync(
      join(cluster.project.folder, 'known_hosts'),
      join(cluster.project.folder, KNOWN_HOSTS_FILE),
    );
    cluster.project.compile(clusterYaml);
    cluster.project.commit('from hand to git');
    await ready({ cluster, clusterYaml });
  });

  afterAll(async () => {
    cluster?.remove();
    await lab?.stop();
  });
}

/** Compiles cluster.yaml with version 0.6.0, and runs a command of that version, which must succeed. */
export async function runOldVersion(
  project: Project,
  ...command: readonly string[]
): Promise<void> {
  const source = mkdtempSync(join(tmpdir(), 'starrocks-ha-source-'));
  const run = $({ cwd: project.folder, env: { ...process.env, ...project.env }, quiet: true });
  const old = (...words: readonly string[]) =>
    run`node ${join(source, '.github/actions/deploy/dist/index.cjs')} ${words}`;
  const file = join(project.folder, 'cluster.yaml');
  const declared = readFileSync(file, 'utf8');
  try {
    unpackRelease('0.6.0', source);
    writeFileSync(file, withoutFirewallLine(declared));
    rmSync(project.generated, { recursive: true });
    await old('compile');
    project.commit('compiled by 0.6.0');
    await old(...command, '--identity', project.keepKey());
  } finally {
    writeFileSync(file, declared);
    rmSync(source, { recursive: true });
  }
}

/** Adopts with version 0.6.0, which overwrote the files that the containers mount. Then compiles with this version. */
export async function adoptWithOldVersion({
  cluster: { project },
  clusterYaml,
}: MadeByHand): Promise<void> {
  await runOldVersion(project, 'adopt', '--reason', 'from hand to git');
  project.compile(clusterYaml);
  project.commit('compiled by this version');
}

/** Returns the text of the conf file that each container of the machine finds at its next start. */
export const confsOf = (host: LabHost): Promise<string[]> =>
  Promise.all(
    KINDS.map(
      async kind => (await host.run(`cat ${host.deployDir}/conf/${kind}/${kind}.conf`)).stdout,
    ),
  );
