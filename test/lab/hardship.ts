import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { shellQuote } from '#compiler/base/shell-words.ts';
import type { LabHost } from './lab.ts';

/** Ends the hardship. */
export type Relief = () => Promise<unknown>;

/** Cuts the connections between a machine and these others. The tests themselves still reach all of them. */
export function cutOff(host: LabHost, others: readonly LabHost[]): Promise<Relief> {
  const peers = `{ ${others.map(({ address }) => address).join(', ')} }`;
  return filter(host, `ip saddr ${peers} drop`, `ip daddr ${peers} drop`);
}

/** Refuses SSH, also on open connections. It can be combined with any other hardship. */
export async function refuseSsh(host: LabHost): Promise<Relief> {
  const rule = 'INPUT -p tcp --dport 22 -j REJECT --reject-with icmp-host-unreachable';
  await must(host, `iptables -w -A ${rule}`);
  return () => must(host, `iptables -w -D ${rule}`);
}

/** Lets no VRRP in or out, as a firewall does that knows only ports. */
export const blockVrrp = (host: LabHost): Promise<Relief> =>
  filter(host, 'ip protocol 112 drop', 'ip protocol 112 drop');

/** Lets each question to a name server wait for an answer that never comes. */
export const silenceNameServers = (host: LabHost): Promise<Relief> =>
  filter(host, 'udp dport 53 drop', 'accept');

/** Loses one packet in twenty on the way to a machine, and one in twenty on the way back. */
export function losePackets(host: LabHost): Promise<Relief> {
  // Chance decides: a counter could lose the same packet of an exchange each time that it is sent again.
  const lost = 'numgen random mod 20 < 1 drop';
  return filter(host, `iifname != lo ${lost}`, `oifname != lo ${lost}`);
}

/** Loses each packet to the FE's SQL port that has one of these texts, so that such a statement gets no answer. */
export async function loseStatements(host: LabHost, texts: readonly string[]): Promise<Relief> {
  const rules = texts.map(
    text => `INPUT -p tcp --dport 9030 -m string --algo bm --string ${shellQuote(text)} -j DROP`,
  );
  const apply = (action: string) =>
    must(host, rules.map(rule => `iptables -w ${action} ${rule}`).join(' && '));
  await apply('-A');
  return () => apply('-D');
}

/** Holds back each packet to a machine, each time differently long. */
export async function delayPackets(host: LabHost, { least, most }: Milliseconds): Promise<Relief> {
  const queue = 1;
  const script = await readFile(join(import.meta.dirname, 'delay.py'), 'utf8');
  const process = await must(
    host,
    `/usr/bin/python3 -c ${shellQuote(script)} ${queue} ${least} ${most}`,
  );
  // Not on the way out: Linux lets a connection have few packets that have not left the machine.
  const rule = `INPUT ! -i lo -j NFQUEUE --queue-num ${queue} --queue-bypass`;
  await must(host, `iptables -w -A ${rule}`);
  return () => must(host, `iptables -w -D ${rule}; kill ${process}`);
}

interface Milliseconds {
  readonly least: number;
  readonly most: number;
}

async function filter(host: LabHost, incoming: string, outgoing: string): Promise<Relief> {
  const chain = (hook: string, rule: string) =>
    `chain ${hook} { type filter hook ${hook} priority 0; ${rule}; };`;
  await must(
    host,
    `nft 'table ip hardship { ${chain('input', incoming)} ${chain('output', outgoing)} }'`,
  );
  return () => must(host, 'nft delete table ip hardship');
}

/** Stops the processes of a container in the middle of their work. To Docker, it still runs. */
export async function freeze(host: LabHost, service: string): Promise<Relief> {
  const signal = (name: string) =>
    must(host, `docker top ${service} -o pid | sed 1d | xargs kill -${name}`);
  await signal('STOP');
  return () => signal('CONT');
}

/** Sets the clock that programs of a machine read with `date` this many seconds ahead. */
export function setAhead(host: LabHost, seconds: number): Promise<Relief> {
  const ahead = `case $1 in +%s) echo $(($(/usr/bin/date +%s) + ${seconds})) ;; *) exec /usr/bin/date "$@" ;; esac`;
  return shadowProgram(host, 'date', ahead);
}

/** Makes `df` show no room for Docker's own folder. Its disk is that of the whole lab, which no test may fill. */
export function showDockerDiskAsFull(host: LabHost): Promise<Relief> {
  const full =
    'case $* in */var/lib/docker) exec /usr/bin/df -aPk /proc ;; *) exec /usr/bin/df "$@" ;; esac';
  return shadowProgram(host, 'df', full);
}

/** Lets this line of shell answer in place of a program of the machine. */
async function shadowProgram(host: LabHost, name: string, line: string): Promise<Relief> {
  const path = `/usr/local/bin/${name}`;
  await must(host, `printf '#!/bin/sh\\n%s\\n' ${shellQuote(line)} >${path}; chmod +x ${path}`);
  return () => must(host, `rm ${path}`);
}

/** Puts a new machine in the place of this one: it has another host key, and an empty disk but for the images. */
export async function replace(host: LabHost): Promise<void> {
  const key = '/etc/ssh/lab_host_key';
  await must(
    host,
    `docker ps -aq | xargs docker rm -f; rm -rf ${host.deployDir}
    rm ${key}; ssh-keygen -q -t ed25519 -N '' -f ${key}; kill -HUP $(pgrep -o -x sshd)`,
  );
}

/** @returns what the command printed */
export async function must(host: LabHost, command: string): Promise<string> {
  const { code, stdout, stderr } = await host.run(command);
  if (code !== 0)
    throw new Error(`${host.name}: ${command}: exit code ${code}: ${stdout}${stderr}`);
  return stdout.trim();
}

/** Returns the names of those machines that have this address. */
export async function holdersOf(address: string, among: readonly LabHost[]): Promise<string[]> {
  const seen = await Promise.all(among.map(host => must(host, `ip -o address show to ${address}`)));
  return among.filter((_, at) => seen[at] !== '').map(({ name }) => name);
}
