/** What the operations of a run do to a site. */
import { DeployError } from '#deploy/base/error.ts';
import { updateFeData } from '#deploy/planner/world/build-world.ts';
import {
  type MachineOperation,
  machineOperationDefinition,
} from '#deploy/planner/world/machine-operations.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import { serviceStoppedBy } from '#deploy/planner/world/operation.ts';
import type { SqlStatement } from '#deploy/planner/world/sql-operations.ts';
import { FRONTEND } from './nodes.ts';
import {
  type FrontendMemory,
  hasQuorum,
  isRunning,
  type Site,
  withContainer,
  withMachine,
  withoutFrontendProcess,
} from './site.ts';
import { settingsOf } from './starrocks.ts';

const withRunUnderWay = (site: Site): Site => ({
  ...site,
  run: site.run && { ...site.run, hasOnlyPrepared: false },
});

/** Returns the sites in which a kill can leave the operation, and last the one after it. */
export function sitesDuringOperation(start: Site, operation: MachineOperation): Site[] {
  const site = ['stage', 'pull', 'askRelease'].includes(operation.kind)
    ? start
    : withRunUnderWay(start);
  const before = site.machines[operation.host];
  if (before === undefined) throw new Error(`no machine has the address ${operation.host}`);

  const { machineAfter, statesIfCutOff } = machineOperationDefinition(operation);
  const torn = statesIfCutOff?.(before, operation, site.desired) ?? [];
  const node = site.nodes.find(
    ({ host, service }) =>
      host === operation.host && service === serviceStoppedBy(operation)?.service,
  );

  const siteWith = (machine: ObservedMachine, phase: 'torn' | 'done'): Site => {
    const changed = withMachine(site, operation.host, () => machine);
    if (node === undefined || (phase === 'torn' && isRunning(changed, node))) return changed;

    const ended = node.service === FRONTEND ? withoutFrontendProcess(changed, node.host) : changed;
    const others = site.run?.stopped.filter(key => key !== node.key) ?? [];
    if (!isRunning(ended, node))
      return { ...ended, run: site.run && { ...site.run, stopped: [...others, node.key] } };
    const started = withContainer(ended, node, { started_at: new Date(site.nowMs).toISOString() });
    return { ...started, run: site.run && { ...site.run, stopped: others } };
  };
  return [
    ...torn.map(one => siteWith(one, 'torn')),
    siteWith(machineAfter(before, operation, site.desired), 'done'),
  ];
}

function withMemories(
  site: Site,
  hosts: readonly string[],
  change: (memory: FrontendMemory) => FrontendMemory,
): Site {
  const entries = Object.entries(site.frontends).map(([host, one]) => [
    host,
    hosts.includes(host) ? change(one) : one,
  ]);
  return { ...site, frontends: Object.fromEntries(entries) };
}

export const withBlacklisted = (site: Site, hosts: readonly string[], id: string): Site =>
  withMemories(site, hosts, memory => ({
    ...memory,
    blacklist: [...new Set([...memory.blacklist, id])],
  }));

function withSettings(site: Site, settings: Readonly<Record<string, string>>): Site {
  const hosts = Object.keys(site.frontends);
  const lines = hosts.flatMap(host =>
    Object.entries(settings)
      .filter(([name, value]) => settingsOf(site, host)[name] !== value)
      .map(([name, value]) => ({ host, atMs: site.nowMs, name, value })),
  );
  const changed = withMemories(site, hosts, memory => ({
    ...memory,
    settings: { ...memory.settings, ...settings },
  }));
  return { ...changed, logged: [...site.logged, ...lines] };
}

/** @throws DeployError without a leader */
export function siteAfterStatement(start: Site, statement: SqlStatement): Site {
  const site = withRunUnderWay(start);
  if (site.leader === null || !hasQuorum(site))
    throw new DeployError({
      code: 'E_NO_FE',
      message: 'No FE can be reached to run a SQL statement.',
      hint: '',
    });

  switch (statement.kind) {
    case 'addToBlacklist':
    case 'removeFromBlacklist': {
      const { host, port, frontends } = statement;
      const id =
        site.nodes.find(
          node => node.kind === 'be' && node.host === host && 9050 + node.index === port,
        )?.id ?? '';
      if (statement.kind === 'addToBlacklist') return withBlacklisted(site, frontends, id);
      return withMemories(site, frontends, one => ({
        ...one,
        blacklist: one.blacklist.filter(other => other !== id),
      }));
    }
    case 'setSwitches':
      return withSettings(site, statement.switches);
    case 'setImageWriter':
      return withSettings(site, { checkpoint_only_on_leader: String(statement.only_leader) });
    case 'transferLeader':
    case 'replaceLeader':
      return { ...site, leader: statement.host };
    case 'createImage':
      return Object.keys(site.frontends).reduce(
        (after, host) =>
          withMachine(after, host, machine =>
            updateFeData(machine, fe => ({
              ...fe,
              image_journal_id: Math.max(1000, (fe.image_journal_id ?? 0) + 1),
            })),
          ),
        site,
      );
    case 'awaitLoads':
      return site;
    default:
      throw new Error(`the model does not know the statement ${statement.kind}`);
  }
}
