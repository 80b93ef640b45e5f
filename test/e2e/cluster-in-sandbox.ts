import { afterAll } from 'vitest';
import { Sandbox, type SandboxHost, type SandboxOptions } from '../sandbox/sandbox.ts';
import { Cluster } from './cluster.ts';

interface Options extends Pick<SandboxOptions, 'version' | 'tap' | 'named'> {
  /** Three by default. */
  readonly hosts?: number;
  /** Environment of the stand-in's processes. */
  readonly env?: Readonly<Record<string, string>>;
  /** Own images in the registry. */
  readonly ownImages?: readonly Parameters<Sandbox['publishImage']>[];
}

let opened = 0;

/** Starts machines for the tests of one file, at addresses that no other file uses, and removes them after the tests. */
export async function clusterInSandbox({
  hosts = 3,
  env = {},
  ownImages = [],
  ...others
}: Options = {}): Promise<Cluster<SandboxHost>> {
  opened += 1;
  const network = `127.${process.env['VITEST_POOL_ID']}.${opened}`;
  const sandbox = await Sandbox.start({ ...others, hosts, network, first: 1, env });
  for (const image of ownImages) sandbox.publishImage(...image);
  const cluster = new Cluster(sandbox, others);
  afterAll(async () => {
    await sandbox.stop();
    cluster.remove();
  });
  return cluster;
}
