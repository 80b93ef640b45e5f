import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LabHost } from './lab.ts';

/** Whether this computer, which is no machine of the lab, gets a connection. */
export const takesConnection = (host: string, port: number): Promise<boolean> =>
  new Promise(resolve => {
    const socket = connect({ host, port });
    const end = (isOpen: boolean) => () => {
      socket.destroy();
      resolve(isOpen);
    };
    socket.setTimeout(2000, end(false)).once('connect', end(true)).once('error', end(false));
  });

/** Returns the TCP ports on which a machine listens; [] while it is off. */
export async function listeningPorts(host: LabHost): Promise<number[]> {
  const { stdout } = await host.run('ss -Hltn').catch(() => ({ stdout: '' }));
  return [
    ...new Set(
      [...stdout.matchAll(/^LISTEN\s+\d+\s+\d+\s+\S+:(\d+)/gm)].map(([, port]) => Number(port)),
    ),
  ];
}

export interface Scan {
  readonly listening: ReadonlySet<number>;
  /** The ports that took a connection on any machine, the lowest first. */
  readonly open: readonly number[];
}

/** Tries each listening port of these machines again and again while `work` runs, and once after it. */
export async function scanDuring(
  hosts: readonly LabHost[],
  work: () => Promise<unknown>,
): Promise<Scan> {
  const listening = new Set<number>();
  const open = new Set<number>();
  const scanMachine = async (host: LabHost): Promise<void> => {
    for (const port of await listeningPorts(host)) listening.add(port);
    // A machine that boots is also tried at the ports that it had before.
    for (const port of listening) if (await takesConnection(host.address, port)) open.add(port);
  };

  let isOver = false;
  const scanning = hosts.map(async host => {
    while (!isOver) await scanMachine(host).then(() => sleep(250));
    await scanMachine(host);
  });
  try {
    await work();
  } finally {
    isOver = true;
    await Promise.all(scanning);
  }

  return { listening, open: [...open].sort((a, b) => a - b) };
}
