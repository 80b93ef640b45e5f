import { afterAll, beforeAll, expect, it } from 'vitest';
import { changedBeSettingsStatement } from '#deploy/remote/starrocks/survey-statements.ts';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { isReal } from '../lab/real-images.ts';
import { imageOf, importStarRocks, KINDS } from '../lab/starrocks-images.ts';
import { becomes, column } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { imported } from './imported.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';

const version = storyRelease();
const ZONE = 'Asia/Shanghai';
const FOLDERS = { fe: 'meta_dir = /data/fe', be: 'storage_root_path = /data/be' };

/** The JVM fails on the container's view of the cgroups, which does not have its own. */
const OUTSIDE_ITS_CGROUP = 'JDK_JAVA_OPTIONS=-XX:-UseContainerSupport';

/** Matches the settings that the compiler writes for every container, such as its address and its folders. */
const OF_THE_CONTAINER =
  /^(priority_networks|meta_dir|storage_root_path|spill_local_storage_dir|sys_log_to_console|drop_backend_after_decommission|default_replication_num)$/;

describeInLab(
  "a cluster without containers, in Shanghai's time zone and with StarRocks' defaults",
  () => {
    let lab: Lab;
    let cluster: LabCluster;

    const sql = (statement: string) => cluster.sql(cluster.host(0), statement);
    const alive = (nodes: string) =>
      becomes(async () => column(await sql(`SHOW ${nodes}`), 'Alive'), ['true']);

    /**
     * Starts a node as a process of the machine. An idle container lends it the files of the image, which saves copying
     * them. Its /etc/localtime stands for that of the machine.
     *
     * Only a process with StarRocks' name is found outside of a container, and the sandbox's deploys would refuse while one
     * runs. So the stand-in runs inside, where `import` does not lower a `mem_limit`.
     */
    const startNode = (kind: 'fe' | 'be') => {
      const { address } = cluster.host(0);
      const start = `/opt/starrocks/${kind}/bin/start_${kind}.sh`;
      const lines = [
        `priority_networks = ${address}/32`,
        FOLDERS[kind],
        ...(kind === 'be' && !isReal ? ['mem_limit = 1G'] : []),
      ];
      const prepare = `rm -f /etc/timezone /etc/localtime && ln -s /usr/share/zoneinfo/${ZONE} /etc/localtime && printf '\\n%s\\n' '${lines.join("' '")}' >>/opt/starrocks/${kind}/conf/${kind}.conf`;
      const run = `mkdir -p /data/${kind} && docker run -d --name old-${kind} --network host -v /data:/data -v /usr/share/zoneinfo:/usr/share/zoneinfo:ro`;
      if (!isReal)
        return must(
          cluster.host(0),
          `${run} ${imageOf(kind, version)} bash -c "${prepare} && exec ${start}"`,
        );

      return must(
        cluster.host(0),
        `${run} --pid host --entrypoint sleep ${imageOf(kind, version)} 86400 &&
      docker exec old-${kind} bash -c "${prepare}" &&
      pid=$(docker inspect --format '{{.State.Pid}}' old-${kind}) &&
      { setsid nsenter -t $pid -m env -i $(tr '\\0' ' ' </proc/$pid/environ) ${OUTSIDE_ITS_CGROUP} ${start} --logconsole </dev/null >/proc/$pid/fd/1 2>&1 &
        echo $! >/run/bare-${kind}.pid; }`,
      );
    };

    async function stopNode(kind: 'fe' | 'be'): Promise<void> {
      const host = cluster.host(0);
      if (isReal) {
        const session = await must(host, `cat /run/bare-${kind}.pid`);
        await must(host, `pkill -s ${session}`);
        await becomes(
          async () => (await host.run(`ps -o stat= -s ${session} | grep -v Z`)).stdout,
          '',
        );
      }
      await must(host, `docker rm -f old-${kind}`);
    }

    /** Returns the settings and variables (of the BE, those that are not its defaults), the heap, the FE's zone, and how far `now()` is from UTC. */
    async function values(): Promise<Record<string, string | undefined>> {
      const byName = async (statement: string, name: string, value: string) =>
        Object.fromEntries((await sql(statement)).map(row => [row[name], row[value]]));
      const [{ now = '' } = {}] = await sql('SELECT NOW()').then(rows =>
        rows.map(row => ({ now: Object.values(row)[0] })),
      );
      const [zone] = await sql('SELECT @@system_time_zone');
      const ofProcesses = await must(
        cluster.host(0),
        `cat /proc/[0-9]*/cmdline 2>/dev/null | tr '\\0' '\\n' | grep -x -e '-Xmx[0-9]*m' | sort -u`,
      );
      const backend = await byName(changedBeSettingsStatement(10_000), 'NAME', 'VALUE');

      return {
        ...(await byName('ADMIN SHOW FRONTEND CONFIG', 'Key', 'Value')),
        ...Object.fromEntries(
          Object.entries(backend).map(([name, value]) => [`be ${name}`, value]),
        ),
        ...(await byName('SHOW GLOBAL VARIABLES', 'Variable_name', 'Value')),
        heap: ofProcesses,
        zone: Object.values(zone ?? {})[0],
        hours: String(Math.round((Date.parse(`${now}Z`) - Date.now()) / 3_600_000)),
      };
    }

    beforeAll(async () => {
      lab = await startLab({ hosts: 1, docker: true });
      await importStarRocks(lab, version);
      cluster = new LabCluster(lab, { version });
    });

    afterAll(async () => {
      cluster?.remove();
      await lab?.stop();
    });

    it('has the same values in containers, but for those that the import has named', async () => {
      for (const kind of KINDS) await startNode(kind);
      await alive('FRONTENDS');
      await sql(`ALTER SYSTEM ADD BACKEND '${cluster.host(0).address}:9050'`);
      await alive('BACKENDS');
      await cluster.client();
      const before = await values();
      // The stand-in is no JVM.
      expect(before).toMatchObject({
        zone: ZONE,
        hours: '8',
        ...(isReal && { heap: '-Xmx8192m' }),
      });

      const { clusterYaml, notes } = await imported(cluster, lab.knownHosts);
      cluster.project.compile(clusterYaml);
      cluster.project.commit('from processes to containers');
      for (const kind of KINDS.toReversed()) await stopNode(kind);
      await cluster.deploy();

      const after = await values();
      const changes = Object.keys({ ...before, ...after })
        .filter(name => before[name] !== after[name])
        // The stand-in lists a setting only if its conf has it, and does not know the default.
        .filter(name => isReal || (name in before && name in after))
        .map(name => ({ name: name.replace(/^be /, ''), old: before[name], next: after[name] }));
      const unnamed = changes.filter(
        ({ name, old = String.raw`\S+`, next }) =>
          !OF_THE_CONTAINER.test(name) &&
          !new RegExp(`${name} ${old} → ${next}`).test(notes.join()),
      );
      expect(unnamed).toEqual([]);
      expect(await must(cluster.host(0), 'docker exec starrocks-be env')).toContain(ZONE);
    });

    epilogue(() => cluster);
  },
);
