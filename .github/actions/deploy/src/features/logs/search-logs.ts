import { formatBytes } from '#compiler/base/byte-size.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { beServiceName } from '#compiler/emit/service-folders.ts';
import { Semaphore } from '../../base/async-limits.ts';
import { DeployError, type Problem } from '../../base/error.ts';
import {
  createLogMasker,
  createLogStreamMasker,
  type LogMasker,
} from '../../base/safe-text/mask-logs.ts';
import { redactText } from '../../base/safe-text/redact.ts';
import type { ObservedMachine } from '../../planner/world/machines/observed-machine.ts';
import { allServicesOf, nodeServicesOf } from '../../planner/world/nodes/placement.ts';
import { confPath } from '../../planner/world/settings/live-changes.ts';
import { findReachedMachine } from '../../planner/world/world.ts';
import { logFolderOf } from '../../remote/machine/observation/log-folder.ts';
import { requestedHosts } from '../../run/inputs/chosen-hosts.ts';
import { clusterMachinesForHosts } from '../../run/machines/cluster-machines.ts';
import type { RunOptions } from '../../run/run-state.ts';
import { bytesOfLog, largestLogSize, wholeLinesOfLog } from './copy-log.ts';
import { type LogPlace, type LogQuery, type MeasuredLog, measureLogs } from './read-logs.ts';
import type { CollectedFile } from './support-index.ts';

/** The most that one call takes from all machines together. */
export const LOG_LIMIT_BYTES = 4 * 2 ** 30;

/** Each stream holds a few MiB, so this number bounds the memory. */
const STREAMS = 4;

export interface LogSearch {
  /** Milliseconds since 1970; 0 for all that the machines keep. */
  readonly sinceMs: number;
  /** Only lines with this text; '' for all. */
  readonly text: string;
  readonly limitBytes: number;
  /** A `folder` also gets the conf files, and takes several files at once. */
  readonly target: 'screen' | 'folder';
  /** Takes one file as blocks of whole lines, with secrets masked. @throws DeployError E_OUT */
  readonly write: (name: string, lines: AsyncIterable<string>) => Promise<void>;
  readonly onProgress: (doneBytes: number, allBytes: number) => void;
}

export interface LogSearchResult {
  /** Also those without a chosen line, and those that could not be read. */
  readonly files: readonly CollectedFile[];
  readonly problems: readonly Problem[];
}

/**
 * Lets the machines choose the lines of their logs, and streams those. It measures first, so that a limit cuts the
 * oldest lines of the largest logs, and no others. A machine that fails does not stop the others.
 */
export async function searchLogs(options: RunOptions, search: LogSearch): Promise<LogSearchResult> {
  refuseSecretText(search.text, options);

  const hosts = requestedHosts(options);
  await using machines = clusterMachinesForHosts(hosts, options);
  const { connections } = machines;
  const observedMachines = await machines.observeMachines();
  const measuring = hosts.map(async host => {
    const machine = findReachedMachine(observedMachines, host.address);
    if (machine === undefined) return [];

    const skewMs = machine.clock_skew_ms;
    const period = {
      sinceMs: search.sinceMs && search.sinceMs + skewMs,
      nowMs: Date.now() + skewMs,
    };
    const query = {
      connection: connections.reached(host.address),
      host,
      text: search.text,
      ...period,
    };
    const places = logPlacesOf(host, machine, options).filter(
      ({ kind }) => kind !== 'conf' || search.target === 'folder',
    );

    try {
      const logs = await measureLogs(query, places);
      return [...logs, ...missingLogs(places, logs)].map(log => ({ query, log }));
    } catch (error) {
      connections.failed(host.address, error);
      return [];
    }
  });
  const logs = (await Promise.all(measuring)).flat();

  const unreadMachines = hosts.flatMap(({ address, maintenance }): CollectedFile[] => {
    const why = maintenance
      ? 'it is in maintenance'
      : machines.unreached.get(address)?.problem.message;
    return why === undefined
      ? []
      : [{ name: address, kind: 'other', bytes: 0, gaps: [`not read: ${why}`] }];
  });

  const files = await copyLogs(logs, search, options.secrets, (address, error) =>
    connections.failed(address, error),
  );
  return {
    files: [...unreadMachines, ...files],
    problems: [...machines.unreached.values()].map(({ problem }) => problem),
  };
}

function copyLogs(
  logs: readonly { readonly query: LogQuery; readonly log: MeasuredLog }[],
  { text, limitBytes, target, write, onProgress }: LogSearch,
  secrets: readonly string[],
  onFailure: (address: string, error: unknown) => void,
): Promise<CollectedFile[]> {
  const sizes = logs.map(({ log }) => bytesOfLog(log));
  const maxBytes = largestLogSize(sizes, limitBytes);
  const allBytes = sizes.reduce((sum, size) => sum + Math.min(size, maxBytes), 0);

  let doneBytes = 0;
  const copyLog = async (query: LogQuery, log: MeasuredLog): Promise<CollectedFile> => {
    const size = bytesOfLog(log);
    const gaps = [
      ...log.errors,
      ...(size > maxBytes
        ? [`cut to the newest ${formatBytes(maxBytes)} of ${formatBytes(size)}`]
        : []),
    ];

    let bytes = 0;
    const onBytes = (count: number): void => {
      bytes += count;
      doneBytes += count;
      onProgress(doneBytes, allBytes);
    };

    async function* maskedLines(): AsyncGenerator<string> {
      const mask = text === '' ? createLogStreamMasker(secrets) : maskerOfMatches(secrets);
      try {
        for await (const lines of wholeLinesOfLog(query, log, maxBytes, {
          onBytes,
          onGap: gap => gaps.push(gap),
        }))
          yield mask(lines);
      } catch (error) {
        onFailure(query.host.address, error);
        gaps.push('its transfer broke off');
      }
    }

    if (size > 0) await write(log.name, maskedLines());
    const isLog = log.parts.some(({ kind }) => kind !== 'conf');
    return {
      name: log.name,
      kind: isLog ? 'log' : 'other',
      bytes,
      gaps: gaps.map(gap => createLogMasker(secrets)(gap)),
    };
  };

  const streams = new Semaphore(target === 'folder' ? STREAMS : 1);
  return Promise.all(logs.map(({ query, log }) => streams.run(() => copyLog(query, log))));
}

/** The lines that a search has found do not continue each other, and each may lack the line with a secret's name. */
function maskerOfMatches(secrets: readonly string[]): LogMasker {
  const mask = createLogMasker(secrets);
  return lines => lines.split('\n').map(mask).join('\n');
}

function logPlacesOf(
  host: CompiledHost,
  machine: ObservedMachine,
  { request }: RunOptions,
): LogPlace[] {
  const isChosen = (name: string | null) =>
    name === null || request.service === null || name === request.service;
  const containerOf = (name: string) => machine.containers.find(({ service }) => service === name);
  const nodes = nodeServicesOf(host).filter(({ name }) => isChosen(name));
  // An adopted container reads none of our files.
  const ownNodes = nodes.filter(({ name }) => containerOf(name)?.is_adopted !== true);
  const envFiles = host.files.filter(
    ({ path, service }) =>
      path.endsWith('.env') && ownNodes.some(({ name }) => service === null || service === name),
  );

  const containers = allServicesOf(host)
    .filter(({ name }) => isChosen(name) && containerOf(name) !== undefined)
    .map(
      ({ name }): LogPlace => ({ kind: 'container', place: name, name: `${name}/container.log` }),
    );
  const logFolders = nodes.flatMap((node): LogPlace[] => {
    const place = logFolderOf(node, machine);
    if (place === null) return [];
    return [{ kind: node.name === beServiceName('cn') ? 'cn' : node.kind, place, name: node.name }];
  });
  const confPaths = [
    ...ownNodes.flatMap(({ name }) => confPath(host, name)),
    ...envFiles.map(({ path }) => path),
  ];
  const confFiles = confPaths.map(
    (path): LogPlace => ({ kind: 'conf', place: `${host.deploy_dir}/${path}`, name: path }),
  );

  return [...containers, ...logFolders, ...confFiles].map(place => ({
    ...place,
    name: `${host.address}/${place.name}`,
  }));
}

const MAIN_LOGS: Partial<Record<LogPlace['kind'], readonly string[]>> = {
  fe: ['fe.log', 'fe.audit.log'],
  be: ['be.INFO'],
  cn: ['cn.INFO'],
};

/** A node may log elsewhere, or the SSH user may not open its folder. */
const missingLogs = (
  places: readonly LogPlace[],
  measuredLogs: readonly MeasuredLog[],
): MeasuredLog[] =>
  places
    .flatMap(({ kind, name, place }) =>
      (MAIN_LOGS[kind] ?? []).map(file => ({
        name: `${name}/${file}`,
        parts: [],
        errors: [`not found in ${place}`],
      })),
    )
    .filter(({ name }) => measuredLogs.every(log => log.name !== name));

/**
 * The text would be in the process list of every machine. `secrets` lacks those that are also names or paths, and a
 * longer text may have such a one.
 */
function refuseSecretText(
  text: string,
  { secrets, password, service_secrets = {} }: RunOptions,
): void {
  const hasSecret =
    [password, ...Object.values(service_secrets)].includes(text) ||
    secrets.some(secret => text.includes(secret)) ||
    redactText(text, secrets) !== text;
  if (text === '' || !hasSecret) return;

  throw new DeployError({
    code: 'E_INPUT',
    message:
      '--grep: The text has a secret of this cluster, and the search would send it to the machines.',
    hint: 'Search for other words of that line.',
  });
}
