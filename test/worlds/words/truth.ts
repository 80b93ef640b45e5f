/** What the clients of a site get. This file knows StarRocks, and nothing of the program. */
import { majorityOf } from './nodes.ts';
import {
  afterHeartbeats,
  containerOf,
  hasQuorum,
  isRunning,
  listens,
  type Node,
  nodesOfKind,
  type Site,
  servesQueries,
  type Table,
  withContainer,
  withDeadMachine,
} from './site.ts';

/** `flaky`: it depends on the FE that the client has chosen, or on the replica that StarRocks chooses. */
export type Result = 'works' | 'flaky' | 'fails';

export type Access = 'reads' | 'writes';

/** The result for each table, by its full name. */
export type ClientResults = Readonly<Record<Access, Readonly<Record<string, Result>>>>;

export const isLed = (site: Site): boolean => site.leader !== null && hasQuorum(site);

export const isListedAlive = ({ heartbeats }: Site, { key }: Node): boolean =>
  heartbeats[key]?.isAlive === true;

/**
 * An FE chooses among the complete replicas on BEs that it takes for alive, and has not blacklisted
 * (LocalTablet.getNormalReplicaBackendPathMap). A statement that is sent to a BE which has just died can fail.
 */
function resultAtFrontend(site: Site, host: string, { tablets }: Table, needed: number): Result {
  const excluded = [...(site.frontends[host]?.blacklist ?? []), ...site.lagging];
  const chosen = nodesOfKind(site, 'be').filter(
    node => isListedAlive(site, node) && !excluded.includes(node.id),
  );
  const holders = tablets.map(ids => chosen.filter(({ id }) => ids.includes(id)));

  if (holders.some(nodes => nodes.filter(node => isRunning(site, node)).length < needed))
    return 'fails';
  // Under older metadata, a query lacks rows, and a write is lost until the versions have caught up.
  const isSound = !site.isFromSnapshot && holders.flat().every(node => isRunning(site, node));
  return isSound ? 'works' : 'flaky';
}

function readResult(site: Site, table: Table): Result {
  const hosts = servesQueries(site) ? Object.keys(site.frontends) : [];
  const [first = 'fails', ...others] = hosts.map(host => resultAtFrontend(site, host, table, 1));
  return others.every(result => result === first) ? first : 'flaky';
}

/** The leader runs every write, and needs a majority of the replicas, or all of them. */
function writeResult(site: Site, table: Table): Result {
  const needed = table.trait === 'write_quorum ALL' ? table.replicas : majorityOf(table.replicas);
  return isLed(site) ? resultAtFrontend(site, site.leader ?? '', table, needed) : 'fails';
}

/**
 * Returns, by table, whether it can get a new partition, as INSERT OVERWRITE, the refresh of a view and the first load of
 * a day need one. That of a colocated table goes to the BEs of its group, and any other to BEs that the leader takes for alive.
 */
export function partitionResults(site: Site): Readonly<Record<string, Result>> {
  const backends = nodesOfKind(site, 'be');
  const works = (node: Node): boolean => isRunning(site, node) && isListedAlive(site, node);

  const resultOf = ({ trait, tablets, replicas }: Table): Result => {
    if (!canCreateTable(site, replicas)) return 'fails';
    if (trait === 'colocated')
      return backends.every(node => works(node) || !tablets.flat().includes(node.id))
        ? 'works'
        : 'fails';
    return backends.every(node => works(node) || !isListedAlive(site, node)) ? 'works' : 'flaky';
  };
  return Object.fromEntries(site.tables.map(table => [`shop.${table.name}`, resultOf(table)]));
}

export function clientResults(site: Site): ClientResults {
  const byTable = (resultOf: typeof readResult) =>
    Object.fromEntries(site.tables.map(table => [`shop.${table.name}`, resultOf(site, table)]));
  return { reads: byTable(readResult), writes: byTable(writeResult) };
}

/** Each replica of a new table needs a machine of its own. */
export function canCreateTable(site: Site, replicas: number): boolean {
  const usable = nodesOfKind(site, 'be').filter(
    node => isRunning(site, node) && isListedAlive(site, node),
  );
  return isLed(site) && new Set(usable.map(({ host }) => host)).size >= replicas;
}

/** Returns what clients get once the cluster has noticed the death of this machine, and has had time to feel it. */
export const resultsWithout = (site: Site, host: string): ClientResults =>
  clientResults(afterHeartbeats(withDeadMachine(site, host), 600_000));

export const partitionResultsWithout = (
  site: Site,
  host: string,
): Readonly<Record<string, Result>> =>
  partitionResults(afterHeartbeats(withDeadMachine(site, host), 600_000));

/** A node that has just started is back once the leader has heard of it, or a command can ask it. */
export const isBack = (site: Site, node: Node): boolean =>
  listens(site, node) &&
  (isListedAlive(site, node) ||
    !(site.hidden.ssh.includes(node.host) || site.hidden.answers.includes(node.key)));

/** A failure that comes right now finds these nodes not back yet. */
export const withoutStartingNodes = (site: Site): Site =>
  site.nodes
    .filter(node => containerOf(site, node)?.health === 'starting')
    .reduce((after, node) => withContainer(after, node, { state: 'exited' }), site);

export const hasDeclaredDefinition = (site: Site, node: Node): boolean =>
  site.desired.hosts
    .flatMap(({ address, fe, be }) => (address === node.host ? [fe, ...be] : []))
    .some(
      service =>
        service?.name === node.service && service.digest === containerOf(site, node)?.digest,
    );

/** Whether the leader's rows, or the lead itself, are about to change. */
export const isNewsOnItsWay = (site: Site): boolean =>
  hasQuorum(site)
    ? site.leader === null ||
      site.nodes.some(node => isListedAlive(site, node) !== listens(site, node))
    : site.leader !== null;

/** Whether a careful observer can learn everything that decides about the clients. */
export function isInPlainSight(site: Site): boolean {
  const { ssh, docker, answers, tablets, blacklists } = site.hidden;
  const hidesSomething = ssh.length + docker.length + answers.length > 0 || tablets || blacklists;
  return !hidesSomething && !isNewsOnItsWay(site) && (isLed(site) || site.deadHosts.length === 0);
}
