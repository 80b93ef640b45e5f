import { once } from 'node:events';
import { appendFileSync, cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { expect, vi } from 'vitest';
import { type Review, reviewChange } from '#deploy/planner/review/review.ts';
import { readGeneratedTree } from '#deploy/remote/repository/check-generated.ts';
import { clusterJsonFromFiles, fileTextsByPath } from '#deploy/remote/repository/compare-commits.ts';
import { replaceLeader } from '#deploy/remote/starrocks/replace-leader.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { Cluster, EDIT_LOG_PORT, QUERY_PORT } from '../e2e/cluster.ts';
import { outputIn } from '../e2e/command-line.ts';
import { WritingClient } from '../e2e/writing-client.ts';
import { query, type Row } from '../faults/ask.ts';
import { must } from '../lab/hardship.ts';
import { type Lab, type LabHost, startLab } from '../lab/lab.ts';
import { isReal, patience } from '../lab/real-images.ts';
import { importReleases, importStarRocks } from '../lab/starrocks-images.ts';
import { importProxies, importTools } from '../lab/tool-images.ts';
import { type S3Server, startS3 } from '../sandbox/s3.ts';
import type { Draft } from '../worlds/declared.ts';
import { draftsOf, type OrdinaryDay, restingMachineOf } from './ordinary-days.ts';
import { type Answer, judgeOrdinaryDay, type Seen } from './ordinary-judge.ts';
import { addressOf, hasPassword, KEYSTORE, ordinaryClusterYaml, replicasOf } from './ordinary-yaml.ts';
import { NOT_PLAYED } from './summary.ts';

export interface OrdinaryResult {
  /** `deployed` or `held back` if the deploy has done what the review said; otherwise the breach, or NOT_PLAYED. */
  readonly end: string;
  readonly why: string;
  readonly seconds: number;
}

export const isAsReviewed = ({ end }: OrdinaryResult): boolean => end === 'deployed' || end === 'held back';

const PASSWORD = 'password of an ordinary day';
const KEYSTORE_PASSWORD = 'changeit';
const PATIENCE = { timeout: patience(60_000), interval: patience(500) };

/** Plays a day in a lab of its own. The folder gets both versions of cluster.yaml, and the output of each command. */
export async function playOrdinaryDay(
  day: OrdinaryDay,
  releases: readonly string[],
  folder: string,
): Promise<OrdinaryResult> {
  const begun = performance.now();
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'day.json'), `${JSON.stringify(day)}\n`);
  const hosts = (draftsOf(day).at(-1)?.hosts.length ?? 0) + Number(day.features.includes('bastion'));
  const lab = await startLab({ hosts, docker: true });
  const played = new PlayedDay(day, { lab, releases, folder });
  try {
    const end = await played.play().catch((error: Error) => ({ end: NOT_PLAYED, why: `${error.stack}` }));
    return { ...end, seconds: Math.round((performance.now() - begun) / 1000) };
  } finally {
    await played.remove();
  }
}

interface Place {
  readonly lab: Lab;
  readonly releases: readonly string[];
  readonly folder: string;
}

class PlayedDay {
  readonly #day: OrdinaryDay;
  readonly #place: Place;
  readonly #cluster: Cluster<LabHost>;
  readonly #login: { readonly password: string; readonly tls: boolean };
  #s3: S3Server | undefined;
  #client: WritingClient | undefined;

  constructor(day: OrdinaryDay, place: Place) {
    this.#day = day;
    this.#place = place;
    this.#cluster = new Cluster(place.lab);
    this.#login = { password: hasPassword(day) ? PASSWORD : '', tls: day.features.includes('TLS') };
  }

  async play(): Promise<Omit<OrdinaryResult, 'seconds'>> {
    const [day, { project }] = [this.#day, this.#cluster];
    const [was, ...later] = draftsOf(day);
    const now = later.at(-1) ?? was;
    await this.#prepareMachines(now);
    const client = await this.#buildCluster(was);
    if (!isReal) await this.#lowerReplicasOfSample(was, now);
    const [before, base] = [await this.#look(), await this.#compiledFiles()];

    this.#write(now, restingMachineOf(day), 'after.yaml');
    const review = await this.#review(base);
    project.commit('the change of the day');
    const deploy = await this.#run('deploy', '--yes');
    const plan = await this.#run('plan');

    const wrongRows = Object.values(await client.wrongRows()).flat();
    const evidence = { review, deploy, plan, before, after: await this.#look(), wrongRows };
    const breach = judgeOrdinaryDay({ ...evidence, declared: this.#membersOf(now) });
    if (breach === null) return { end: review.codes.length === 0 ? 'deployed' : 'held back', why: review.codes.join() };
    this.#keepLogs();
    return { end: breach.kind, why: breach.why };
  }

  async #prepareMachines(now: Draft): Promise<void> {
    const { features } = this.#day;
    const { lab, releases } = this.#place;
    const [release = '', next = ''] = releases;
    await (now.release === 0 ? importStarRocks(lab, release) : importReleases(lab, [release, next]));
    if (features.includes('proxy')) await importProxies(lab);
    if (features.includes('monitoring')) await importTools(lab);
    if (features.includes('object storage'))
      this.#s3 = await startS3({ address: lab.subnet.replace('.0/24', '.1'), bucket: 'lake' });
    const names = lab.hosts.map(host => `'${host.address} ${addressOf(this.#day, host)} ${host.name}'`).join(' ');
    const commands = [
      ...(features.includes('host names') ? [`printf '%s\\n' '127.0.0.1 localhost' ${names} >/etc/hosts`] : []),
      ...(features.includes('TLS') ? [CREATE_KEYSTORE] : []),
    ];
    for (const command of commands) await Promise.all(lab.hosts.map(host => must(host, command)));
    this.#cluster.project.env = {
      ...(hasPassword(this.#day) && { STARROCKS_PASSWORD: PASSWORD }),
      ...(this.#s3 && { S3_ID: this.#s3.keys.access_key, S3_KEY: this.#s3.keys.secret_key }),
      KEYSTORE_PASSWORD,
    };
  }

  /** Builds the healthy cluster of the morning. Returns its client, which writes from now on. */
  async #buildCluster(was: Draft): Promise<WritingClient> {
    const day = this.#day;
    const { project, hosts } = this.#cluster;
    this.#write(was, null, 'before.yaml');
    project.commit('the cluster of the morning');
    expect(await this.#run('deploy', '--yes'), 'the first deploy').toMatchObject({ exitCode: 0 });
    await this.#electLeader(was);
    const { password, tls } = this.#login;
    this.#client = await WritingClient.begin(hosts, password, { replicas: replicasOf(day, was) }, { tls });
    const resting = restingMachineOf(day);
    if (resting === null) return this.#client;
    this.#write(was, resting, 'before.yaml');
    project.commit('a machine goes into maintenance');
    return this.#client;
  }

  /** The stand-in's own table takes a replica on each BE that joins, up to three, and would keep a BE from leaving. */
  async #lowerReplicasOfSample(was: Draft, now: Draft): Promise<void> {
    if (this.#day.features.includes('object storage') || now.hosts.filter(host => host?.be).length >= 3) return;
    const replicas = `("replication_num" = "${replicasOf(this.#day, was)}")`;
    await this.#sql(this.#cluster.host(0), `ALTER TABLE \`shop\`.\`orders\` MODIFY PARTITION (*) SET ${replicas}`);
  }

  async #electLeader({ hosts }: Draft): Promise<void> {
    const followers = this.#cluster.hosts.filter((_, index) => hosts[index]?.fe === 'follower');
    const [first, chosen] = [followers[0], followers[this.#day.leader % followers.length]];
    if (first === undefined || chosen === undefined || chosen === first) return;
    const rows = await this.#sql(first, 'SHOW FRONTENDS');
    const frontend = (host: LabHost) => ({
      row: {
        name: rows.find(row => row['IP'] === addressOf(this.#day, host))?.['Name'] ?? '',
        edit_log_port: EDIT_LOG_PORT,
      },
      route: { address: host.address, clock_skew_ms: 0, forward: dial },
    });
    const access = { user: 'root', password: this.#login.password || null, query_port: QUERY_PORT };
    const limits = { timeoutMs: patience(10_000), limitMs: PATIENCE.timeout };
    await replaceLeader(frontend(first), frontend(chosen), { ...access, ...limits });
    const isHealthy = async () => expect((await this.#cluster.run('status')).outcome).toBe('converged');
    await vi.waitFor(isHealthy, PATIENCE);
  }

  #write(draft: Draft, resting: number | null, name: string): void {
    const { lab, releases, folder } = this.#place;
    const stage = { machines: lab.hosts, releases, s3Endpoint: this.#s3?.endpoint ?? null };
    const text = ordinaryClusterYaml(this.#day, draft, stage, resting);
    writeFileSync(join(folder, name), text);
    this.#cluster.project.compile(text);
  }

  async #compiledFiles(): Promise<Map<string, string>> {
    return fileTextsByPath(await readGeneratedTree(this.#cluster.project.generated));
  }

  /** The screen of `review` abbreviates its steps. So the nodes come from the data behind it, which has the same headline. */
  async #review(baseTextsByPath: ReadonlyMap<string, string>): Promise<Answer> {
    const { folder, env } = this.#cluster.project;
    const { exitCode, stdout, stdall } = await outputIn({ folder, env }, ['review']);
    this.#note('review', exitCode, stdall);
    const headTextsByPath = await this.#compiledFiles();
    const [base, head] = [clusterJsonFromFiles(baseTextsByPath, 'base'), clusterJsonFromFiles(headTextsByPath, 'head')];
    const { headline, waves }: Review = reviewChange({ base, head, baseTextsByPath, headTextsByPath });
    expect(stdout.replace(/\s+/g, '')).toContain(headline.replace(/\s+/g, '').slice(0, HEADLINE_START));
    const nodes = waves.flatMap(({ steps }) => steps.map(({ host, service }) => `${host} ${service}`));
    return { exitCode, codes: stdout.match(/\bE_[A-Z_]+/g) ?? [], nodes };
  }

  async #run(...words: readonly string[]): Promise<Answer> {
    const { exitCode, stdout, stderr } = await outputIn(this.#cluster.project, [...words, '--json']);
    this.#note(words.join(' '), exitCode, `${stderr}\n${stdout}`);
    const { problems, waiting = [], steps }: RunReport = JSON.parse(stdout);
    const nodes = steps.map(({ host, service }) => `${host} ${service}`);
    return { exitCode, codes: [...problems, ...waiting].map(({ code }) => code), nodes };
  }

  #note(command: string, exitCode: number | null, output: string): void {
    appendFileSync(join(this.#place.folder, 'commands.txt'), `$ ${command}\n${output}\nExit code ${exitCode}\n\n`);
  }

  async #look(): Promise<Seen> {
    const { hosts } = this.#cluster;
    const starts = (await this.#cluster.containers()).map(line => {
      const [address, service, ...start] = line.split(' ');
      return [`${addressOf(this.#day, this.#cluster.at(address))} ${service}`, start.join(' ')] as const;
    });
    const carriers = hosts.filter(host =>
      starts.some(([node]) => node === `${addressOf(this.#day, host)} starrocks-fe`),
    );
    const views = await Promise.all(carriers.map(host => this.#membersAt(host).catch(() => [])));
    const living = (views.find(rows => rows.length > 0) ?? []).filter(row => row['Alive'] === 'true');
    return {
      starts: Object.fromEntries(starts),
      clusterIds: views.flat().flatMap(row => row['ClusterId'] ?? []),
      members: living.map(row => `${row['IP']} ${ROLES[row['Role'] ?? ''] ?? 'backend'}`),
    };
  }

  async #membersAt(host: LabHost): Promise<Row[]> {
    const kinds = ['FRONTENDS', 'BACKENDS', 'COMPUTE NODES'];
    return (await Promise.all(kinds.map(kind => this.#sql(host, `SHOW ${kind}`)))).flat();
  }

  #membersOf({ hosts }: Draft): string[] {
    return this.#cluster.hosts.flatMap((machine, index) => {
      const { fe = null, be = 0 } = hosts[index] ?? {};
      return [...(fe === null ? [] : [fe]), ...(be === 0 ? [] : ['backend'])].map(
        role => `${addressOf(this.#day, machine)} ${role}`,
      );
    });
  }

  #sql({ address }: LabHost, statement: string): Promise<Row[]> {
    return query(address, statement, { ...this.#login, limitMs: patience(10_000) });
  }

  #keepLogs(): void {
    for (const { root, deployDir, address } of this.#cluster.hosts) {
      const logs = join(root, deployDir, 'log');
      if (existsSync(logs))
        cpSync(logs, join(this.#place.folder, address), { recursive: true, verbatimSymlinks: true });
    }
  }

  async remove(): Promise<void> {
    this.#client?.stop();
    this.#cluster.remove();
    await this.#s3?.stop();
    await this.#place.lab.stop();
  }
}

/** A screen has room for so many characters of a headline. */
const HEADLINE_START = 160;

const ROLES: Readonly<Record<string, string>> = { LEADER: 'follower', FOLLOWER: 'follower', OBSERVER: 'observer' };

const CREATE_KEYSTORE = `mkdir -p /etc/starrocks && cd /etc/starrocks &&
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=db -days 365 -keyout key.pem -out cert.pem 2>/dev/null &&
  openssl pkcs12 -export -inkey key.pem -in cert.pem -out ${KEYSTORE} -passout pass:${KEYSTORE_PASSWORD} && chmod 644 ${KEYSTORE}`;

async function dial(host: string, port: number) {
  const socket = connect({ host, port });
  await once(socket, 'connect');
  return socket;
}
