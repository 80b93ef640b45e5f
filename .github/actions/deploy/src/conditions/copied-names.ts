import { abbreviateList } from '#compiler/diagnostics/counted.ts';
import { allServicesOf } from '../world/place.ts';
import { conditionFromFacts, type MachineEvidence } from './condition.ts';
import { commandChange, type MachineChange } from './fix.ts';
import { NAME_LOOKUPS_FACT, parseNameLookups } from './names.ts';

/** A running container whose copy of /etc/hosts has other addresses than the machine resolves. */
interface OldCopy {
  readonly container: string;
  /** Path of the copy on the machine. */
  readonly path: string;
  /** The outdated names, each with the address that the machine resolves. */
  readonly names: readonly { readonly name: string; readonly address: string }[];
}

/** Reads `CONTAINER PATH NAME=ADDRESS …;`, as `copied_names` in probe.sh prints it. */
function oldCopies({ host, answer, files }: MachineEvidence): OldCopy[] {
  const { known_names = '', copied_names = '' } = answer?.machine ?? {};
  const found = new Map(parseNameLookups(known_names).map(({ name, address }) => [name, address]));
  const compose = files?.get('docker-compose.yml')?.toString() ?? '';
  return copied_names.split(';').flatMap(one => {
    const [container = '', path = '', ...differing] = one.split(' ');
    const names = parseNameLookups(differing.join(' ')).flatMap(({ name, address: copied }) => {
      const address = found.get(name) ?? null;
      // The start scripts write the machine's own name, and those of `extra_hosts`.
      const isWritten = name === host.address || compose.includes(`- ${copied} ${name}\n`);
      return isWritten || address === null || address === copied ? [] : [{ name, address }];
    });
    const isOurs = allServicesOf(host).some(({ name }) => name === container);
    return isOurs && names.length > 0 ? [{ container, path, names }] : [];
  });
}

const oldNames = (examined: MachineEvidence): string[] => [
  ...new Set(oldCopies(examined).flatMap(({ names }) => names.map(({ name }) => name))),
];

/** Takes FILE NAMES LINE…. It writes into the same file, because the container has that one mounted. */
const REPLACE_LINES = `file=$1 names=$2; shift 2
others=$(awk -v names=" $names " '{ for (i = 2; i <= NF && $i !~ /^#/; i++) if (index(names, " " $i " ")) next } 1' "$file") &&
  printf '%s\\n' "$@" "$others" >"$file"`;

const renew = ({ path, names }: OldCopy): MachineChange =>
  commandChange(
    'sh',
    '-c',
    REPLACE_LINES,
    'sh',
    path,
    names.map(({ name }) => name).join(' '),
    ...names.map(({ name, address }) => `${address} ${name}`),
  );

export const CONTAINER_HOSTS_CURRENT = conditionFromFacts({
  name: 'names in running containers',
  on: 'named',
  before: 'change',
  // Refuses only if a new machine could not join. Otherwise this deploy may be the one that brings a node back.
  refuses: examined =>
    oldNames(examined).some(name => examined.fleet.machines.get(name)?.containers.length === 0) ? 'E_NAMES' : null,
  asks: { ...NAME_LOOKUPS_FACT, copied_names: 'copied_names "$3"' },
  wrong: (_, examined) => {
    const containers = oldCopies(examined).map(({ container }) => container);
    const names = abbreviateList(oldNames(examined), 5);
    const seen = `On ${examined.host.address}, the address of ${names} is old or missing in ${containers.join(', ')}.`;
    return containers.length > 0 && seen;
  },
  why: 'A container keeps the copy of /etc/hosts that it got at its start.',
  fix: examined => ({
    todo: 'Write the new addresses into the running containers, without a restart',
    command: 'npm run doctor -- --fix',
    changes: oldCopies(examined).map(renew),
  }),
});
