import { isIpv6 } from '#compiler/contract/address.ts';
import { ADMISSION_KEYS } from '#compiler/firewall/admissions.ts';
import { type FilterRules, portsOpenedBy } from '#compiler/firewall/filter-rules.ts';
import { renderNftables } from '#compiler/firewall/nftables.ts';
import { type PacketFilter, rulesOfFilter } from '../../../planner/world/firewall/packet-filter.ts';
import filterScript from './filter.sh';

/**
 * The number of the format of record.json. Version 0.12.0 takes a record with another number for a damaged one of its own
 * cluster, and may then open the ports.
 */
export const FILTER_RECORD_FORMAT = 1;

/** The texts of the files in a machine's folder for the filter, by the names that write-filter.sh has for them. */
type FilterFiles = Readonly<
  Record<'script' | 'record' | 'nftables' | 'iptables' | 'iptables_six', string>
>;

/** Returns the files of a filter, each without its last line break. Without a filter, only the script has a text. */
export function filterFiles(filter: PacketFilter | null): FilterFiles {
  const script = filterScript.trimEnd();
  if (filter === null) return { script, record: '', nftables: '', iptables: '', iptables_six: '' };

  const rules = rulesOfFilter(filter);
  return {
    script,
    record: JSON.stringify({ format: FILTER_RECORD_FORMAT, ...filter }),
    nftables: renderNftables(rules).trimEnd(),
    iptables: renderIptables(rules, address => !isIpv6(address)),
    iptables_six: renderIptables(rules, isIpv6),
  };
}

/**
 * Returns the rules of our chain for `iptables-restore`. A packet that returns from it meets the machine's own rules.
 * @param isOfFamily tells the addresses for iptables from those for ip6tables
 */
function renderIptables(filterRules: FilterRules, isOfFamily: (range: string) => boolean): string {
  const { closed, watched, members } = filterRules;
  const ports = [...closed, ...watched];
  const remember = (name: string, port: number): string =>
    `-p tcp --dport ${port} -m recent --set --name starrocks-${name}-${port}`;

  const rules = [
    '-i lo -j RETURN',
    // iptables tries each address in turn, so other traffic leaves before them.
    `-p tcp ! --dport ${Math.min(...ports)}:${Math.max(...ports)} -j RETURN`,
    ...members.filter(isOfFamily).map(address => `-s ${address} -j RETURN`),
    ...ADMISSION_KEYS.flatMap(key =>
      filterRules[key]
        .filter(isOfFamily)
        .flatMap(range =>
          portsOpenedBy(key, filterRules).map(
            port => `-s ${range} -p tcp --dport ${port} -j RETURN`,
          ),
        ),
    ),
    ...watched.map(port => remember('seen', port)),
    ...closed.flatMap(port => [
      remember('refused', port),
      `-p tcp --dport ${port} -j REJECT --reject-with tcp-reset`,
    ]),
  ];
  return rules.map(rule => `-A STARROCKS-HA ${rule}`).join('\n');
}
