import { shellQuote } from '#compiler/base/shell-words.ts';
import { must } from './hardship.ts';
import type { LabHost } from './lab.ts';

/** A row of "Ports to open" in generated/README.md, for one of its ports. */
export interface Rule {
  /** The words of the table, such as `BE machines`. */
  readonly from: string;
  readonly to: string;
  readonly port: number;
  readonly sources: readonly string[];
  readonly targets: readonly string[];
}

/**
 * Reads the rules as the owner of a firewall would.
 * @param outside the address of every caller that is no machine of the cluster
 */
export function rulesOfReadme(readme: string, outside: string): Rule[] {
  const section = readme.split('\n## Ports to open\n')[1]?.split('\n## ')[0] ?? '';
  const lists = [...section.matchAll(/(\w\w machines): (\d[\d., ]+\d)\./g)];
  const groups = new Map(
    lists.map(([, name = '', addresses = '']) => [name, addresses.split(', ')]),
  );
  groups.set('every machine', [...groups.values()].flat());
  return [...section.matchAll(/^\| (.+) \| (.+) \| (\d.*) \|$/gm)].flatMap(
    ([, from = '', to = '', ports = '']) =>
      (ports.match(/\d+/g) ?? []).map(port => ({
        from,
        to,
        port: Number(port),
        sources: groups.get(from) ?? [outside],
        targets: groups.get(to) ?? [],
      })),
  );
}

/** Lets each machine drop all incoming connections but these, and note each that is tried. Forgets those noted before. */
export async function allowOnly(hosts: readonly LabHost[], rules: readonly Rule[]): Promise<void> {
  const scriptFor = ({ address }: LabHost): string => {
    const accepts = rules
      .filter(({ targets }) => targets.includes(address))
      .map(({ sources, port }) => `ip saddr { ${sources.join(', ')} } tcp dport ${port} accept`);
    return `table ip wall
      delete table ip wall
      table ip wall {
        set tried { type ipv4_addr . inet_service; flags dynamic; size 65535; }
        chain input {
          type filter hook input priority 0; policy drop;
          iifname lo accept
          ct direction original meta l4proto tcp add @tried { ip saddr . tcp dport }
          ct state established,related accept
          ${accepts.join('\n')}
        }
      }`;
  };
  await Promise.all(
    hosts.map(host => must(host, `echo ${shellQuote(scriptFor(host))} | nft -f -`)),
  );
}

export interface Tried {
  readonly source: string;
  readonly target: string;
  readonly port: number;
}

/** Returns the connections that have sent a packet since `allowOnly`, whether or not it passed. */
export async function triedConnections(hosts: readonly LabHost[]): Promise<Tried[]> {
  const triedAt = async (host: LabHost): Promise<Tried[]> =>
    [...(await must(host, 'nft -n list set ip wall tried')).matchAll(/([\d.]{7,}) \. (\d+)/g)].map(
      ([, source = '', port]) => ({ source, target: host.address, port: Number(port) }),
    );
  return (await Promise.all(hosts.map(triedAt))).flat();
}
