import type { Verb } from '#deploy/base/verbs.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { isPlanRefused } from '#deploy/report/run-result.ts';
import { Bucket } from '../../backup-model/bucket.ts';
import { Clock } from '../../backup-model/clock.ts';
import { Ledger } from '../../backup-model/ledger.ts';
import { People } from '../../backup-model/people.ts';
import { Program } from '../../backup-model/program.ts';
import { StarRocks } from '../../backup-model/starrocks/starrocks.ts';
import type { Command } from '../../backup-model/steps.ts';
import { Wire } from '../../backup-model/wire.ts';
import { stopped, withBackends } from '../planner/plan/worlds.ts';
import { analyticsYaml, unasked } from './days.ts';
import { ModelledCluster, type RunOutput } from './modelled-cluster.ts';

/** One command of a person: the plan that it asks about, and the run that follows a yes. */
export interface Exchange {
  readonly typed: string;
  /** null if the command asks nothing. */
  readonly plan: RunReport | null;
  readonly result: RunOutput;
}

export interface Situation {
  readonly title: string;
  /** It changes a healthy cluster in an ordinary way. */
  readonly isRoutineChange?: true;
  readonly play: () => Promise<readonly Exchange[]>;
}

const THIRD = '10.0.0.13';

const status = async (cluster: ModelledCluster): Promise<Exchange> => ({
  typed: 'status',
  plan: null,
  result: await cluster.run('status'),
});

async function confirmed(
  cluster: ModelledCluster,
  mode: Verb,
  hosts: readonly string[] = [],
): Promise<Exchange> {
  const typed = hosts.length === 0 ? mode : `${mode} --hosts ${hosts.join(',')}`;
  const plan = await cluster.run(mode, { hosts, dryRun: true });
  if (isPlanRefused(plan.report)) return { typed, plan: null, result: plan };
  return { typed, plan: plan.report, result: await cluster.run(mode, { hosts }) };
}

const withPassword = (yaml: string): string =>
  yaml.replace(/version: [\d.]+/, '$&, password: true');

const yaml = (...given: Parameters<typeof analyticsYaml>): string =>
  withPassword(analyticsYaml(...given));

const routine = (title: string, before: string, after: string): Situation => ({
  title,
  isRoutineChange: true,
  play: async () => [await confirmed(new ModelledCluster(before, after), 'deploy')],
});

const withDefault = (line: string): string => yaml(3, { more: `defaults: { ${line} }\n` });

function withThirdMachineOff(): ModelledCluster {
  const cluster = new ModelledCluster(
    yaml(3).replace(`- ${THIRD}`, `- { address: ${THIRD}, maintenance: true }`),
  );
  const off = ['starrocks-fe', 'starrocks-be'].reduce(
    (at, service) => stopped(at, THIRD, service),
    new ModelledCluster(yaml(3)).world,
  );
  const refused = withBackends(off, THIRD, {
    err_msg: 'java.net.ConnectException: Connection refused',
  });
  cluster.world = unasked({ ...refused, hosts: cluster.world.hosts }, [THIRD]);
  return cluster;
}

/** Plays commands against a StarRocks with three tables, and a bucket. */
function warehouse(): (command: Command) => Promise<RunOutput> {
  const starrocks = new StarRocks(new Bucket(), new Clock());
  new People(starrocks);
  const program = new Program(starrocks, new Ledger(starrocks), { keep: 14, scratch_tables: [] });
  return async command => {
    const wire = new Wire(starrocks, undefined, () => undefined);
    return {
      report: await starrocks.clock.rule(() => program.report(command, '', wire)),
      progress: '',
    };
  };
}

export const EVERYDAY_SITUATIONS: readonly Situation[] = [
  { title: 'A healthy cluster', play: async () => [await status(new ModelledCluster(yaml(3)))] },
  { title: 'A machine in maintenance', play: async () => [await status(withThirdMachineOff())] },
  {
    title: 'One node is down',
    play: async () => {
      const cluster = new ModelledCluster(yaml(3));
      cluster.world = stopped(cluster.world, THIRD, 'starrocks-be');
      return [await status(cluster)];
    },
  },
  routine('A patch upgrade', yaml(3, { version: '4.1.7' }), yaml(3)),
  routine(
    'A setting that FEs take while they run',
    yaml(3),
    withDefault('fe_conf: { qe_slow_log_ms: 3000 }'),
  ),
  routine(
    'A setting that restarts the BEs',
    yaml(3),
    withDefault('be_conf: { max_compaction_concurrency: 4 }'),
  ),
  {
    title: 'A new BE',
    isRoutineChange: true,
    play: async () => {
      const cluster = new ModelledCluster(yaml(3), yaml(4));
      return [await status(cluster), await confirmed(cluster, 'deploy')];
    },
  },
  {
    title: 'A machine leaves',
    isRoutineChange: true,
    play: async () => {
      const cluster = new ModelledCluster(yaml(4), yaml(3));
      return [await status(cluster), await confirmed(cluster, 'deploy')];
    },
  },
  {
    title: 'All machines reboot',
    isRoutineChange: true,
    play: async () => [
      await confirmed(new ModelledCluster(withDefault('ssh: { sudo: true }')), 'reboot'),
    ],
  },
  {
    title: 'A refusal',
    play: async () => [await confirmed(new ModelledCluster(yaml(3)), 'stop', ['10.0.0.12', THIRD])],
  },
  {
    title: 'A backup',
    play: async () => [
      { typed: 'backup', plan: null, result: await warehouse()({ kind: 'backup' }) },
    ],
  },
  {
    title: 'A restore',
    play: async () => {
      const run = warehouse();
      await run({ kind: 'backup' });
      const asked = async (kind: 'restore' | 'swap', typed: string): Promise<Exchange> => {
        const { report: plan } = await run({ kind, what: 'shop.orders', dryRun: true });
        return { typed, plan, result: await run({ kind, what: 'shop.orders' }) };
      };
      return [
        await asked('restore', 'restore shop.orders'),
        await asked('swap', 'restore shop.orders --swap'),
      ];
    },
  },
];
