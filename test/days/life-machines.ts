/** The machines of a life: how they are prepared, and what Docker and SQL show there. */

import { once } from 'node:events';
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { replaceLeader } from '#deploy/remote/starrocks/nodes/replace-leader.ts';
import { EDIT_LOG_PORT, QUERY_PORT } from '../e2e/cluster.ts';
import { type Login, query, type Row } from '../faults/ask.ts';
import { must } from '../lab/hardship.ts';
import type { Lab, LabHost } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { importReleases, importStarRocks } from '../lab/starrocks-images.ts';
import { importProxies, importTools } from '../lab/tool-images.ts';
import { type ClusterFile, type Feature, placesIn } from './cluster-file.ts';
import type { Seen, Shape } from './ordinary-judge.ts';
import { addressOf, hasPassword, KEYSTORE, QUERY_TIMEOUT } from './ordinary-yaml.ts';

export const SECRETS = {
  STARROCKS_PASSWORD: 'password of an ordinary day',
  KEYSTORE_PASSWORD: 'changeit',
  LAKE_TOKEN: 'token of a lake',
};

const LOGINS = [false, true].flatMap(tls =>
  ['', SECRETS.STARROCKS_PASSWORD].map(password => ({ password, tls })),
);

/** These errors come before the statement is sent, so another login doubles no row. */
const REFUSED_LOGIN = /Access denied for user|secure (transport|connection)/i;

const LIMIT = { limitMs: patience(10_000) };
const ROLES: Readonly<Record<string, string>> = {
  LEADER: 'follower',
  FOLLOWER: 'follower',
  OBSERVER: 'observer',
};
const VISIBLE_FEATURES = [
  'password',
  'TLS',
  'proxy',
  'monitoring',
  'variables',
] as const satisfies Feature[];

const CREATE_KEYSTORE = `mkdir -p /etc/starrocks && cd /etc/starrocks &&
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=db -days 365 -keyout key.pem -out cert.pem 2>/dev/null &&
  openssl pkcs12 -export -inkey key.pem -in cert.pem -out ${KEYSTORE} -passout pass:${SECRETS.KEYSTORE_PASSWORD} && chmod 644 ${KEYSTORE}`;

const LIST_STARTS =
  "docker ps -q | xargs -r docker inspect --format '{{.Name}} {{.Id}} {{.State.StartedAt}}'";

export class LifeMachines {
  readonly lab: Lab;
  /** As in cluster.yaml. */
  readonly addresses: readonly string[];
  /** The login that each FE has last accepted. */
  readonly #logins = new Map<string, (typeof LOGINS)[number]>();

  constructor(lab: Lab, first: ClusterFile) {
    this.lab = lab;
    this.addresses = lab.hosts.map(host => addressOf(first, host));
  }

  /** Gives the machines the images and files that any of these versions of cluster.yaml needs. */
  async prepare(
    files: readonly ClusterFile[],
    [release = '', next = '']: readonly string[],
  ): Promise<void> {
    const { lab } = this;
    const needs = (feature: Feature): boolean =>
      files.some(({ features }) => features.includes(feature));
    await (files.some(file => file.release > 0)
      ? importReleases(lab, [release, next])
      : importStarRocks(lab, release));
    if (needs('proxy')) await importProxies(lab);
    if (needs('monitoring')) await importTools(lab);
    const names = lab.hosts
      .map((host, place) => `'${host.address} ${this.addresses[place]} ${host.name}'`)
      .join(' ');
    const commands = [
      ...(needs('host names') ? [`printf '%s\\n' '127.0.0.1 localhost' ${names} >/etc/hosts`] : []),
      ...(needs('TLS') ? [CREATE_KEYSTORE] : []),
    ];
    for (const command of commands) await Promise.all(lab.hosts.map(host => must(host, command)));
  }

  /** Runs a statement as root, with whichever login the FE at this IP address takes now. */
  async sqlAt(ip: string, statement: string, { limitMs }: Login = LIMIT): Promise<Row[]> {
    let refusal: unknown;
    for (const login of new Set([this.#logins.get(ip) ?? [], LOGINS].flat())) {
      try {
        const rows = await query(ip, statement, { ...login, limitMs });
        this.#logins.set(ip, login);
        return rows;
      } catch (error) {
        if (!REFUSED_LOGIN.test((error as Error).message)) throw error;
        refusal = error;
      }
    }
    throw refusal;
  }

  /** Runs a statement at the leader. */
  async sql(statement: string): Promise<Row[]> {
    const { leader } = await this.#frontends();
    if (leader === undefined) throw new Error(`No FE leads, so nobody can run: ${statement}`);
    return this.sqlAt(leader.address, statement);
  }

  async #frontends(): Promise<{ readonly views: Row[][]; readonly leader: LabHost | undefined }> {
    const { hosts } = this.lab;
    const views = await Promise.all(
      hosts.map(({ address }) => this.sqlAt(address, 'SHOW FRONTENDS').catch(() => [])),
    );
    const leads = (place: number) =>
      views[place]?.some(row => row['Role'] === 'LEADER' && row['IP'] === this.addresses[place]);
    return { views, leader: hosts.find((_, place) => leads(place)) };
  }

  async look(): Promise<Seen> {
    const lists = await Promise.all(this.lab.hosts.map(host => must(host, LIST_STARTS)));
    const starts = Object.fromEntries(
      lists.flatMap((list, place) =>
        [...list.matchAll(/^\/(\S+) (.*)$/gm)].map(([, name, start = '']) => [
          `${this.addresses[place]} ${name}`,
          start,
        ]),
      ),
    );
    const { views, leader } = await this.#frontends();
    const show = async (what: string): Promise<Row[]> =>
      leader ? this.sqlAt(leader.address, `SHOW ${what}`) : [];
    const backends = await show('BACKENDS');
    const rows = [...(await show('FRONTENDS')), ...backends, ...(await show('COMPUTE NODES'))];
    const timeout = (await show('GLOBAL VARIABLES')).find(
      row => row['Variable_name'] === 'query_timeout',
    );
    const login = this.#logins.get(leader?.address ?? '');
    const runs = (service: string): boolean =>
      Object.keys(starts).some(node => node.endsWith(` ${service}`));
    const isOn = {
      password: Boolean(login?.password),
      TLS: login?.tls,
      proxy: runs('starrocks-haproxy'),
      monitoring: runs('starrocks-prometheus'),
      variables: timeout?.['Value'] === `${QUERY_TIMEOUT}`,
    };
    return {
      starts,
      machines: this.addresses.filter((_, place) => lists[place] !== ''),
      clusterIds: views.flat().flatMap(row => row['ClusterId'] ?? []),
      backendIds: Object.fromEntries(
        backends.map(row => [`${row['IP']}:${row['HeartbeatPort']}`, `${row['BackendId']}`]),
      ),
      members: rows.flatMap(row =>
        row['Alive'] === 'true' ? `${row['IP']} ${ROLES[row['Role'] ?? ''] ?? 'backend'}` : [],
      ),
      features: VISIBLE_FEATURES.filter(feature => isOn[feature]),
    };
  }

  /** Returns what `look` must find once the file is deployed. */
  shapeOf(file: ClusterFile): Shape {
    const members = file.hosts.flatMap((host, place) => {
      const backends = Array((host?.be ?? 0) + Number(host?.cn !== undefined)).fill('backend');
      return [host?.fe ?? [], backends].flat().map(role => `${this.addresses[place]} ${role}`);
    });
    const isOn = (one: Feature): boolean =>
      one === 'password' ? hasPassword(file) : file.features.includes(one);
    const machines = this.addresses.filter((_, place) => file.hosts[place] != null);
    return { members, machines, features: VISIBLE_FEATURES.filter(isOn) };
  }

  /** Lets the chosen follower of a new cluster lead. Returns false if it leads already. */
  async electLeader(file: ClusterFile, choice: number): Promise<boolean> {
    const followers = placesIn(file, ({ fe }) => fe === 'follower');
    const chosen = followers[choice % followers.length] ?? file.master;
    if (chosen === file.master) return false;
    const rows = await this.sql('SHOW FRONTENDS');
    const frontend = (place: number) => ({
      row: {
        name: rows.find(row => row['IP'] === this.addresses[place])?.['Name'] ?? '',
        edit_log_port: EDIT_LOG_PORT,
      },
      route: { address: this.lab.host(place).address, clock_skew_ms: 0, forward: dial },
    });
    const password = hasPassword(file) ? SECRETS.STARROCKS_PASSWORD : null;
    const access = { user: 'root', password, query_port: QUERY_PORT };
    const limits = { timeoutMs: LIMIT.limitMs, limitMs: patience(60_000) };
    await replaceLeader(frontend(file.master), frontend(chosen), { ...access, ...limits });
    return true;
  }

  /** Returns the syntax errors in the logs of the FEs. */
  rejectedStatements(): string[] {
    const logs = this.lab.hosts
      .map(({ root, deployDir }) => join(root, deployDir, 'log/fe/fe.log'))
      .filter(existsSync);
    return [
      ...new Set(
        logs.flatMap(log => readFileSync(log, 'utf8').match(/Getting syntax error.*/g) ?? []),
      ),
    ];
  }

  keepLogs(folder: string): void {
    for (const { root, deployDir, address } of this.lab.hosts) {
      const logs = join(root, deployDir, 'log');
      if (existsSync(logs))
        cpSync(logs, join(folder, address), { recursive: true, verbatimSymlinks: true });
    }
  }
}

async function dial(host: string, port: number) {
  const socket = connect({ host, port });
  await once(socket, 'connect');
  return socket;
}
