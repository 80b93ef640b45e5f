import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { DIGESTS_FILE, parseDigestsFile } from '#compiler/emit/kept-digests.ts';
import { simulateClusterAtBaseCommit } from '#deploy/planner/review/review.ts';
import type { World } from '#deploy/planner/world/world.ts';
import type { DesiredState } from '#deploy/remote/repository/desired-state.ts';
import { side, three } from '../review/sides.ts';

/** Three machines with an FE and a BE each, as cluster.yaml is really compiled for them. */
export class Compiled {
  readonly desired: DesiredState;

  /** @param more further keys of cluster.yaml */
  constructor(
    more = '',
    { version = '4.1.8', hosts = three as readonly string[], founder = '192.168.1.10' } = {},
  ) {
    const text = `cluster: analytics\nstarrocks: { version: ${version} }\nmaster_host: ${founder}\n${more}hosts:\n`;
    const { json, files } = side(`${text}${hosts.map(host => `  - ${host}\n`).join('')}`);
    const ofHosts = json.hosts.map(({ address, files: declared }) => {
      const texts = declared.map(
        ({ path }) => [path, Buffer.from(files.get(`hosts/${address}/${path}`) ?? '')] as const,
      );
      return [address, new Map(texts)] as const;
    });
    this.desired = {
      cluster: json,
      filesByHost: new Map(ofHosts),
      digests: parseDigestsFile(files.get(DIGESTS_FILE) ?? ''),
    };
  }

  text(address: string, path: string): string {
    return this.desired.filesByHost.get(address)?.get(path)?.toString() ?? '';
  }

  /** The world in which this deploy finds the machines as another one has left them. */
  runningAs(before: Compiled): World {
    const world = simulateClusterAtBaseCommit(before.desired.cluster, this.desired.cluster);
    const hosts = this.desired.cluster.hosts.map(({ address, files }) => {
      const machine = world.hosts[address];
      if (machine?.known !== true) throw new Error(`${address} is not known`);
      const differ = files.filter(({ path, sha256 }) => machine.value.file_hashes[path] !== sha256);
      const texts = Object.fromEntries(
        differ.map(({ path }) => [path, before.text(address, path)]),
      );
      return [address, knownValue({ ...machine.value, differing_file_texts: texts })] as const;
    });
    return { ...world, hosts: Object.fromEntries(hosts) };
  }
}
