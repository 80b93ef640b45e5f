import { setTimeout as sleep } from 'node:timers/promises';
import type { ManualTask, RemedyPlace } from '#compiler/base/way-out.ts';
import type { WritingClient } from '../e2e/writing-client.ts';
import { cutOff, must, type Relief, refuseSsh } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { DEPLOY_DIR } from './declaration.ts';
import type { LabFault } from './lab-days.ts';
import { type Container, containersOn, type Sight } from './witness.ts';

const [FRONTEND, BACKEND] = ['starrocks-fe', 'starrocks-be'];
const MISSED_ROWS = 6;

/** The place and the circumstances of a fault. */
export interface Blow {
  readonly host: LabHost;
  readonly service: string;
  /** Chooses among further machines. */
  readonly at: number;
  /** The cluster before the first fault. */
  readonly before: Sight;
  /** The FE that outlives the majority misses this client's last rows. */
  readonly laggingBehind: WritingClient | undefined;
}

export type Work = () => Promise<unknown>;

/** The machines of a day: what the faults have done to them, and what a person can do about it. */
export class Machines {
  /** `address/service` of each node whose data a fault has destroyed. */
  readonly destroyed = new Set<string>();
  readonly #hosts: readonly LabHost[];
  readonly #off = new Set<LabHost>();
  readonly #gone = new Set<LabHost>();
  /** For each machine that is away, how it returns. */
  readonly #away = new Map<LabHost, Relief>();
  /** By `address/service`, how the disk is mounted again. */
  readonly #unmounted = new Map<string, Work>();

  constructor(hosts: readonly LabHost[]) {
    this.#hosts = hosts;
  }

  get running(): LabHost[] {
    return this.#hosts.filter(host => !this.#off.has(host));
  }

  fateOf(address: string): 'there' | 'away' | 'gone' {
    const isIt = (host: LabHost) => host.address === address;
    return [...this.#gone].some(isIt)
      ? 'gone'
      : [...this.#away.keys()].some(isIt)
        ? 'away'
        : 'there';
  }

  /** Returns what has happened, for the story. A fault passes by if its victim does not exist at this moment. */
  async strike(kind: LabFault, blow: Blow): Promise<string> {
    const { host, service, at } = blow;
    if (kind === 'all-stopped') return this.#stopAll();
    if (kind === 'majority-dies') return this.#killMajority(blow);
    if (kind === 'leader-cut-off') return this.#cutLeaderOff(blow);
    if (this.fateOf(host.address) !== 'there') return `passes by ${host.address}, which is away`;
    switch (kind) {
      case 'machine-dies':
      case 'machine-dies-and-gets-maintenance':
        await this.#destroy(host);
        return host.address;
      case 'machine-off':
        return at % 2 === 0 ? this.#switchOff(host) : this.#unplug(host);
      case 'machine-unreachable':
        this.#away.set(host, await refuseSsh(host));
        return host.address;
      case 'machine-reinstalled':
        await must(
          host,
          `docker ps -aq | xargs -r docker rm -f && rm -rf ${DEPLOY_DIR} /data1 /data2`,
        );
        this.#forgetData(host, FRONTEND, BACKEND);
        return host.address;
      default: {
        const container = (await containersOn(host)).find(one => one.service === service);
        if (container === undefined) return `passes by ${host.address}, which has no ${service}`;
        return this.#strikeNode(kind, host, container);
      }
    }
  }

  /** Returns the manual work; null if it is not needed there, or if no fault of a lab asks for it. */
  prepare(
    task: ManualTask,
    { host: address, service }: RemedyPlace,
    { containers }: Sight,
  ): Work | null {
    const hosts = this.#hosts.filter(
      host => (address ?? host.address) === host.address && !this.#gone.has(host),
    );
    const work = hosts.flatMap((host): Work[] => {
      const container = containers.find(
        one => one.host === host.address && one.service === (service ?? FRONTEND),
      );
      if (task === 'reconnect') return this.#away.has(host) ? [() => this.#bringBack(host)] : [];
      if (this.#off.has(host)) return [];
      if (task === 'mount')
        return (service ? [service] : [FRONTEND, BACKEND]).flatMap(
          one => this.#unmounted.get(keyOf(host, one)) ?? [],
        );
      if (address === undefined || container === undefined) return [];
      if (task === 'remove-container')
        return [() => must(host, `docker rm -f ${container.service}`)];
      return task === 'stop-container' && container.isRunning
        ? [() => stop(host, container.service)]
        : [];
    });
    return work.length === 0 ? null : () => Promise.all(work.map(one => one()));
  }

  async bringAllBack(): Promise<void> {
    await Promise.all([...this.#away.keys()].map(host => this.#bringBack(host)));
  }

  async #strikeNode(
    kind: LabFault,
    host: LabHost,
    { service, folders }: Container,
  ): Promise<string> {
    const key = keyOf(host, service);
    const inEach = (command: string) =>
      must(host, `for folder in ${folders.join(' ')}; do ${command} || exit; done`);
    if (kind === 'container-removed') await must(host, `docker rm -f ${service}`);
    else if (kind !== 'data-lost-under-running-be') await stop(host, service);
    else if (service === FRONTEND) return `passes by ${key}`;
    if (this.destroyed.has(key) || this.#unmounted.has(key)) return key;
    if (kind === 'disk-unmounted') {
      // Unlike a real mount, this outlasts a boot. The disk lies where no run looks.
      const disk = '"/var/unmounted$folder"';
      await inEach(`mkdir -p ${disk} && mv -T "$folder" ${disk} && mkdir "$folder"`);
      this.#unmounted.set(key, async () => {
        if (this.#unmounted.delete(key))
          await inEach(`mv "$folder" ${disk}.covered && mv ${disk} "$folder"`);
      });
    } else if (kind === 'data-lost' || kind === 'data-lost-under-running-be') {
      // `rm -r` would race with a BE that writes on.
      await inEach(
        'find "$folder" -mindepth 1 -maxdepth 1 -exec mv -t "$(mktemp -d -p /var/tmp)" {} +',
      );
      this.#forgetData(host, service);
    }
    return key;
  }

  async #stopAll(): Promise<string> {
    await Promise.all(this.running.map(host => stop(host, `${FRONTEND} ${BACKEND}`)));
    return 'everywhere';
  }

  async #killMajority({ at, before, laggingBehind }: Blow): Promise<string> {
    const frontends = this.#frontendsIn(before);
    const survivor = frontends[at % frontends.length]?.host;
    const others = frontends.flatMap(({ host, role }) =>
      host === survivor || role === 'OBSERVER' ? [] : host,
    );
    if (survivor === undefined || others.length === 0)
      return 'passes by: there is no other follower';
    const lags =
      laggingBehind !== undefined && others.length > 1 && this.fateOf(survivor.address) === 'there';
    if (lags) await stop(survivor, FRONTEND);
    const missed = lags ? await furtherRows(laggingBehind) : 0;
    await Promise.all(others.map(host => this.#destroy(host)));
    if (lags) await survivor.run(`docker start ${FRONTEND}`);
    return `${others.map(({ address }) => address).join(', ')}; ${survivor.address} has missed ${missed} rows`;
  }

  /** As in the model, a follower besides the leader stays in the quorum. */
  async #cutLeaderOff({ at, before }: Blow): Promise<string> {
    const frontends = this.#frontendsIn(before).filter(
      ({ host }) => this.fateOf(host.address) === 'there',
    );
    const leader = frontends.find(({ role }) => role === 'LEADER')?.host;
    const followers = frontends.filter(({ role }) => role === 'FOLLOWER');
    const follower = followers[at % followers.length]?.host;
    if (leader === undefined || follower === undefined || followers.length < 2)
      return 'passes by: too few followers';
    for (const { host } of frontends)
      if (host !== follower) this.#away.set(host, await refuseSsh(host));
    const [allowSsh, reconnect] = [this.#away.get(leader), await cutOff(leader, [follower])];
    this.#away.set(leader, () => Promise.all([allowSsh?.(), reconnect()]));
    return `${leader.address} from ${follower.address}`;
  }

  #frontendsIn({ members }: Sight): { host: LabHost; role: string | undefined }[] {
    return this.#hosts.flatMap(host =>
      (members?.frontends ?? []).flatMap(row =>
        row['IP'] === host.address ? { host, role: row['Role'] } : [],
      ),
    );
  }

  async #switchOff(host: LabHost): Promise<string> {
    this.#off.add(host);
    await host.kill();
    this.#away.set(host, async () => {
      await host.boot();
      this.#off.delete(host);
    });
    return `${host.address} loses power`;
  }

  async #unplug(host: LabHost): Promise<string> {
    await host.partition();
    this.#away.set(host, () => host.heal());
    return `${host.address} loses its network`;
  }

  async #destroy(host: LabHost): Promise<void> {
    this.#off.add(host);
    this.#gone.add(host);
    this.#away.delete(host);
    this.#forgetData(host, FRONTEND, BACKEND);
    await host.kill();
  }

  #forgetData(host: LabHost, ...services: readonly string[]): void {
    for (const key of services.map(service => keyOf(host, service))) {
      this.destroyed.add(key);
      this.#unmounted.delete(key);
    }
  }

  async #bringBack(host: LabHost): Promise<void> {
    const relief = this.#away.get(host);
    this.#away.delete(host);
    await relief?.();
  }
}

const keyOf = ({ address }: LabHost, service: string): string => `${address}/${service}`;

/** Ends the processes at once, and Docker does not start them again. A container that does not exist is no error. */
const stop = (host: LabHost, services: string): Promise<unknown> =>
  host.run(`docker kill ${services}; docker stop ${services}`);

/** Waits for some acknowledged rows, and returns their number. It is lower if the cluster takes no writes. */
async function furtherRows(client: WritingClient): Promise<number> {
  const [before, late] = [client.written, performance.now() + patience(30_000)];
  while (client.written < before + MISSED_ROWS && performance.now() < late)
    await sleep(patience(100));
  return client.written - before;
}
