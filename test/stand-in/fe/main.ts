import { lookupService } from 'node:dns/promises';
import { readFileSync, statfsSync } from 'node:fs';
import { hostname } from 'node:os';
import { parseArgs } from 'node:util';
import { now } from '../process/clock.ts';
import { MissingVariable, readConf } from '../process/conf-file.ts';
import { addressOf, nameOf } from '../process/host-names.ts';
import { type Output, openAuditLog, openFeLog } from '../process/log.ts';
import { addressIn, boundAddresses, ownAddress } from '../process/own-address.ts';
import { sleep } from '../process/pace.ts';
import { buildName, isAtLeast, readRelease } from '../process/release.ts';
import { imageFolders, readsMetadataOf } from '../releases.ts';
import { keepCheckpoints } from './checkpoint.ts';
import { emptyState, foundedBy, withRootHash } from './cluster-state.ts';
import { BadValue, FeConfig } from './fe-config.ts';
import type { FrontendProcess } from './frontend-process.ts';
import { keepHeartbeats } from './heartbeats.ts';
import { splitHostPort } from './host-port.ts';
import { DamagedJournal, Journal } from './journal.ts';
import { log4jXml } from './log4j-xml.ts';
import { type HostType, Metadata, newName } from './metadata.ts';
import { openMetaPort, openPorts } from './ports.ts';
import { withOnlyFrontend } from './recovery.ts';
import { replayFrom } from './replay.ts';
import { type Address, type Identity, Replication } from './replication.ts';
import {
  ensureHelper,
  IMAGE_WITHOUT_JOURNAL,
  StartFailure,
  type StartIdentity,
  StartRefusal,
  startIdentity,
} from './start-identity.ts';

/** Shorter than the 10 to 16 s of a real FE, but still long enough to matter. */
const startMs = Number(process.env['STANDIN_START_MS'] ?? '1500');
/** Below this much free space (GB) an FE refuses to start (MetaHelper.checkMetaDir). */
const minFree = Number(process.env['STANDIN_META_MIN_FREE_GB'] ?? '5');
const begun = Date.now();
const home = process.env['STARROCKS_HOME'] ?? process.cwd();
const release = readRelease(`${home}/lib`);
const { values } = parseArgs({
  options: {
    helper: { type: 'string' },
    host_type: { type: 'string' },
    logconsole: { type: 'boolean' },
  },
});
// log4j has only the console until fe.conf is read.
let output: Output = 'console';
let log = openFeLog(`${home}/log/fe.log`, output);

function fail(message: string): never {
  const isException = /^[\w.]+Exception: /.test(message);
  if (!isException) log('ERROR', message, 'StarRocksFE.start():221');
  log('ERROR', 'StarRocksFE start failed', 'StarRocksFE.start():236');
  const thrown = isException ? message : 'java.lang.RuntimeException: null';
  process.stderr.write(`${thrown}\n\tat com.starrocks.StarRocksFE.start(StarRocksFE.java:172)\n`);
  process.exit(255);
}

function exit(message: string): never {
  log('ERROR', message);
  process.exit(255);
}

process.on('SIGTERM', () => process.exit(143));
process.on('SIGINT', () => process.exit(130));
process.on('SIGUSR1', () => process.exit(138));
process.on('uncaughtException', error =>
  fail(error instanceof DamagedJournal ? error.message : (error.stack ?? String(error))),
);

function readFeConf(): Map<string, string> {
  const file = `${home}/conf/fe.conf`;
  try {
    return readConf(readFileSync(file, 'utf8'), process.env);
  } catch (error) {
    if (error instanceof MissingVariable) {
      fail(`com.starrocks.common.InvalidConfException: no such env variable: ${error.variable}`);
    }
    fail(`java.io.FileNotFoundException: ${file} (No such file or directory)`);
  }
}

function feConfigOf(conf: ReadonlyMap<string, string>): FeConfig {
  try {
    return new FeConfig(conf, release, log);
  } catch (error) {
    return fail(error instanceof BadValue ? error.message : String(error));
  }
}

function readHelpers(text: string | undefined): readonly Address[] {
  const parts = (text ?? '').split(',').filter(part => part !== '');
  return parts.map(part => {
    const [host, port] = splitHostPort(part, release);
    if (!/^\d+$/.test(port)) fail(`Invalid host port: ${part}`);
    return { host, port: Number(port) };
  });
}

async function identityOf(
  metadata: Metadata,
  host: string,
  config: FeConfig,
): Promise<StartIdentity> {
  const helpers = readHelpers(values.helper);
  const self = {
    host,
    edit_log_port: config.port('edit_log_port'),
    http_port: config.port('http_port'),
    run_mode: config.run_mode,
  };
  try {
    const role = config.isOn('bdbje_reset_election_group') ? metadata.readRole() : null;
    if (role?.role === 'OBSERVER')
      throw new StartRefusal('Current node is not in the electable_nodes list. will exit');
    if (role?.name.startsWith(`${host}_`) === false)
      metadata.writeRole({ ...role, name: newName(host, self.edit_log_port) });
    return await startIdentity({ metadata, release, self, helpers, log });
  } catch (error) {
    if (error instanceof StartRefusal) return exit(error.message);
    return fail(error instanceof StartFailure ? error.message : String(error));
  }
}

function checkSpace(metaDir: string): void {
  const { bavail, bsize } = statfsSync(metaDir);
  const free = (bavail * bsize) / 1024 ** 3;
  if (free < minFree) fail(`Free capacity left for meta dir: ${metaDir} is less than ${minFree}GB`);
}

/** With ROLE and VERSION but without the journal, an FE leads its own group for a moment, and is not a member of it. */
function refuseForeignJournal(journal: Journal, me: Identity, hasJournal: boolean): void {
  if (!hasJournal) journal.append({ term: 1, index: 1, state: emptyState, release });
  if (journal.entry?.state.frontends.length !== 0) return;
  log('INFO', `transfer FE type from INIT to LEADER. node name: ${me.name}`);
  exit('current node is not added to the cluster, will exit');
}

/** FrontendOptions.init: without the option, an FE runs as it did last. */
function hostTypeOf(conf: ReadonlyMap<string, string>, metadata: Metadata): HostType {
  // This line of fe.conf switches names off, and nothing says so.
  if ((conf.get('frontend_address') ?? '0.0.0.0') !== '0.0.0.0') return 'IP';
  const given = values.host_type?.toUpperCase();
  if (given === undefined) return metadata.readHostType();
  return given === 'IP' || given === 'FQDN' ? given : fail('-host_type need parameter FQDN or IP');
}

function withAddress(conf: ReadonlyMap<string, string>): Own {
  const address = ownAddress(conf.get('priority_networks') ?? '');
  log('INFO', `Use IP init local addr, IP: /${address}`, 'FrontendOptions.initAddrUseIp():249');
  return { host: address, address };
}

/** How an FE calls itself, and where it listens. */
interface Own {
  readonly host: string;
  readonly address: string;
}

/** FrontendOptions.initAddrUseFqdn: the name of its address must lead back to this address. Without networks, it begins with the host name. */
function ownName(conf: ReadonlyMap<string, string>): Own {
  const address = addressIn(conf.get('priority_networks') || addressOf(hostname()));
  if (address === undefined) return exit('fail to get localhost by priority_networks');
  const host = nameOf(address);
  if (addressOf(host) !== address)
    return exit('Fail to find right address to start fe by using fqdn');
  log(
    'INFO',
    `Use FQDN init local addr, FQDN: ${host}, IP: ${address}`,
    'FrontendOptions.initAddrUseFqdn():227',
  );
  return { host, address };
}

/** NodeMgr.checkCurrentNodeExist: it was registered in the other mode, or by another name. */
function refuseOtherHost(me: Identity, { state }: Replication): void {
  const row = state?.frontends.find(({ name }) => name === me.name);
  if (row !== undefined && row.host !== me.host)
    exit('current node is not added to the cluster, will exit');
}

const CASE_SETTING = 'enable_table_name_case_insensitive';

const ignoresTableCase = (conf: ReadonlyMap<string, string>): boolean =>
  isAtLeast(release, '4.0.0') && conf.get(CASE_SETTING)?.toLowerCase() === 'true';

/** GlobalStateMgr.checkCaseInsensitive: only a leader compares. */
function refuseOtherTableCase(
  conf: ReadonlyMap<string, string>,
  { isLeader, state }: Replication,
): void {
  const [expected, actual] = [state?.ignores_table_case === true, ignoresTableCase(conf)];
  if (!isLeader || expected === actual) return;
  exit(
    `The configuration of '${CASE_SETTING}' does not support modification, the expected value is ${expected}, but the actual value is ${actual}`,
  );
}

async function main(): Promise<void> {
  const conf = readFeConf();
  // The key in fe.conf overrides the option that start_fe.sh passes as its default.
  const toConsole = conf.get('sys_log_to_console') ?? String(values.logconsole === true);
  output = toConsole === 'true' ? 'console' : 'file';
  log = openFeLog(`${home}/log/fe.log`, output);
  const config = feConfigOf(conf);
  process.stdout.write(log4jXml(home));
  log('INFO', `StarRocks FE starting, version: ${buildName(release)}`, 'StarRocksFE.start():133');
  const metaDir = conf.get('meta_dir') ?? `${home}/meta`;
  checkSpace(metaDir);
  const metadata = new Metadata(metaDir);
  const hasOnlyImage = !metadata.hasJournal() && metadata.rootHashOfFirstImage() !== null;
  if (hasOnlyImage && conf.get('start_with_incomplete_meta') !== 'true')
    fail(IMAGE_WITHOUT_JOURNAL);
  const hostType = hostTypeOf(conf, metadata);
  const { host, address } = hostType === 'FQDN' ? ownName(conf) : withAddress(conf);
  // BDB looks up the name of its own address: without an answer, the start hangs here.
  if (!address.startsWith('127.'))
    await lookupService(address, config.port('edit_log_port')).catch(() => null);

  const identity = await identityOf(metadata, host, config);
  const edit_log_port = config.port('edit_log_port');
  const me: Identity = {
    ...identity.role,
    host,
    edit_log_port,
    cluster_id: identity.version.cluster_id,
  };
  const addresses = boundAddresses(address);
  const replication = await join(me, identity, { metadata, config, addresses }, conf);
  metadata.writeRole(identity.role, hostType);
  refuseOtherHost(me, replication);
  const audit = openAuditLog(`${home}/log/fe.audit.log`, output);
  const { version } = identity;
  await run({
    release,
    me,
    version,
    addresses,
    config,
    metadata,
    replication,
    log,
    audit,
    started_at: now(),
  });
}

/** Opens the journal, and waits until this FE leads or follows. */
async function join(
  me: Identity,
  { start, helper }: StartIdentity,
  { metadata, config, addresses }: Pick<FrontendProcess, 'metadata' | 'config' | 'addresses'>,
  conf: ReadonlyMap<string, string>,
): Promise<Replication> {
  const got = `Got role: ${me.role}, node name: ${me.name} and run_mode: ${config.run_mode}`;
  log('INFO', got, 'NodeMgr.getClusterIdAndRoleOnStartup():514');
  const hasJournal = metadata.hasJournal();
  const journal = new Journal(metadata.bdb);
  if (start === 'founds') {
    const founded = foundedBy(me.name, me.host, me.edit_log_port, config.run_mode);
    const fixed = ignoresTableCase(conf) ? { ignores_table_case: true as const } : {};
    const state = withRootHash({ ...founded, ...fixed }, metadata.rootHashOfFirstImage() ?? '');
    journal.append({ term: 0, index: 1, state, release });
  }
  if (config.isOn('bdbje_reset_election_group') && journal.entry !== null) {
    journal.append({ ...journal.entry, state: withOnlyFrontend(journal.entry.state, me) });
    log('INFO', 'group has been reset.', 'BDBEnvironment.initConfigs():188');
  }
  if (start === 'initialised' && helper === null) refuseForeignJournal(journal, me, hasJournal);

  const replication = new Replication({
    me,
    journal,
    helper: start === 'joins' ? helper : null,
    release,
    log,
    exit,
  });
  replay(metadata, journal, replication, config);
  replication.onChange(() => refuseOtherTableCase(conf, replication));
  await replication
    .start(addresses)
    .catch(() => exit(`edit_log_port ${me.edit_log_port} is already in use. will exit.`));
  if (config.run_mode === 'shared_data') await openMetaPort(config, addresses, fail);
  if (start === 'initialised' && helper !== null) {
    const isMember = (): boolean =>
      replication.state?.frontends.some(fe => fe.host === helper.host) === true;
    await ensureHelper({ ...me, http_port: config.port('http_port') }, helper, isMember, log);
  }
  await untilReady(replication);
  return replication;
}

async function run(fe: FrontendProcess): Promise<void> {
  const type = fe.replication.isLeader ? 'LEADER' : fe.me.role;
  log('INFO', `globalStateMgr is ready. FE type: ${type}`, 'GlobalStateMgr.waitForReady():1220');
  await openPorts(fe, fail);
  log('INFO', 'FE started successfully', 'StarRocksFE.start():213');
  leaveWhenRemoved(fe);
  void keepHeartbeats(fe);
  void keepCheckpoints(fe);
}

/** Loads the newest image, then applies the journal after it, now and at every new entry. */
function replay(
  metadata: Metadata,
  journal: Journal,
  replication: Replication,
  config: FeConfig,
): void {
  const image = metadata.newestImage(imageFolders(release));
  for (const written of [image, journal.entry]) {
    if (written !== null && !readsMetadataOf(release, written.release))
      fail('load meta block 11 failed');
  }
  if (image === null)
    log(
      'INFO',
      `image does not exist: ${home}/meta/image/image.0`,
      'GlobalStateMgr.loadImage():1490',
    );
  for (let block = 1; image !== null && block <= 30; block++) {
    log(
      'INFO',
      `Success load StarRocks meta block ${block} from image`,
      'GlobalStateMgr.loadImage():1580',
    );
  }
  log(
    'WARN',
    'Plugin MYSQL_NATIVE_PASSWORD has already been installed!',
    'AuthenticationProviderFactory.installPlugin():32',
  );
  const next = replayFrom(image?.index ?? 0, { release, config, log, exit });
  const go = (): void => {
    if (journal.entry !== null) next(journal.entry);
  };
  replication.onChange(go);
  go();
}

async function untilReady(replication: Replication): Promise<void> {
  let said = 0;
  while (!(replication.inTouch && replication.state !== null) || Date.now() - begun < startMs) {
    if (Date.now() - said > 2000) {
      log(
        'INFO',
        `wait globalStateMgr to be ready. FE type: INIT. is ready: false`,
        'GlobalStateMgr.waitForReady():1227',
      );
      said = Date.now();
    }
    await sleep(20);
  }
}

/** An observer reads in the journal that it was removed; a dropped follower gets no more messages. */
function leaveWhenRemoved(fe: FrontendProcess): void {
  const check = (): void => {
    const { state } = fe.replication;
    if (
      fe.me.role !== 'OBSERVER' ||
      state === null ||
      state.frontends.some(other => other.name === fe.me.name)
    )
      return;
    setTimeout(
      () => exit(`current fe name: ${fe.me.name}, role: ${fe.me.role}, is removed. will exit`),
      500,
    );
  };
  fe.replication.onChange(check);
  check();
}

void main();
