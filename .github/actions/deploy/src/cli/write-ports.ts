import { readFile } from 'node:fs/promises';
import { readCompiledConf } from '#compiler/command/compiled-folder.ts';
import { writeFileAtomically } from '#compiler/command/write-whole.ts';
import { compile } from '#compiler/compile.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { formatUnchecked } from '#compiler/forms/format.ts';
import { beLabel } from '#compiler/ports/names.ts';
import { rewritePorts, type WantedPorts } from '#compiler/ports/rewrite.ts';
import { decodeText } from '#compiler/source/decode.ts';
import { DeployError } from '../error.ts';

/** The cluster file with other ports, and the places in it where a person has to write them. */
interface RewrittenClusterFile {
  readonly text: string;
  readonly unplaced: readonly string[];
}

/**
 * Returns the cluster file with these ports, after compiling it to check that the edit worked.
 * @param before what the file compiles to now
 * @param conf returns the lines of its conf files
 * @throws DeployError E_NOT_WRITTEN
 */
export function withChangedPorts(
  text: string,
  wanted: WantedPorts,
  before: ClusterJson,
  conf?: () => string,
): RewrittenClusterFile {
  const { text: next, unplaced } = rewritePorts(formatUnchecked(text), wanted);
  const { clusterJson, diagnostics } = compile({
    file: 'cluster.yaml',
    text: next,
    previous: JSON.stringify(before),
    ...(conf === undefined ? {} : { conf }),
  });
  const placed = {
    fe: unplaced.includes('defaults') ? {} : wanted.fe,
    be: wanted.be.filter(({ address }) => !unplaced.includes(address)),
  };
  const why = clusterJson === null ? diagnostics[0]?.message : difference(before, clusterJson, placed);
  if (why === undefined) return { text: next, unplaced };
  throw new DeployError({
    code: 'E_NOT_WRITTEN',
    message: `The cluster file was not changed, because these ports cannot be written into it: ${why}`,
    hint: `Write them yourself: ${describePorts(wanted).join('; ')}.`,
  });
}

/** Returns the first port that the edited file gets wrong, as a sentence; undefined if all are right. */
function difference(before: ClusterJson, after: ClusterJson, { fe, be }: WantedPorts): string | undefined {
  const ports = { ...after.fe_ports };
  for (const [name, port] of Object.entries(fe))
    if (Object.entries(ports).every(one => one[0] !== name || one[1] !== port)) return `${name} would not be ${port}.`;
  for (const host of after.hosts) {
    const moved = be.filter(one => one.address === host.address);
    const old = before.hosts.find(one => one.address === host.address)?.be ?? [];
    for (const service of host.be) {
      const own = moved.find(one => one.index === service.index);
      if (moved.length > 0 && own === undefined) continue;
      const should = { ...old.find(one => one.index === service.index)?.ports, ...own?.ports };
      const wrong = Object.entries(service.ports).find(([name, port]) =>
        Object.entries(should).some(one => one[0] === name && one[1] !== port),
      );
      if (wrong !== undefined) return `${host.address} would get ${wrong[0]} ${wrong[1]}.`;
    }
  }
  return undefined;
}

export const describePorts = ({ fe, be }: WantedPorts): string[] => [
  ...Object.entries(fe).map(([name, port]) => `all FEs: ${name} ${port}`),
  ...be.flatMap(({ address, index, ports }) =>
    Object.entries(ports).map(([name, port]) => `${address}, ${beLabel(index)}: ${name} ${port}`),
  ),
];

/** Writes the ports into the cluster file. @returns the lines to print */
export async function writePorts(
  { cluster: file, generated }: { readonly cluster: string; readonly generated: string },
  wanted: WantedPorts,
  before: ClusterJson,
): Promise<string[]> {
  const old = decodeText(await readFile(file));
  const { text, unplaced } = withChangedPorts(old, wanted, before, () => readCompiledConf(generated));
  if (text !== old) writeFileAtomically(file, text);
  const shared = unplaced.map(place => `${place}: write these yourself, its entry is shared with others`);
  const changed = text === old ? `${file} did not change.` : `${file} changed. Now run \`npm run compile\`.`;
  return [...describePorts(wanted), ...shared, changed];
}
