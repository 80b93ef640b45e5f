import { NPM_SCRIPTS } from './own-files.ts';
import type { ProgramRelease } from './release.ts';

export const PACKAGE_JSON = 'package.json';

/**
 * Adds a package.json with the commands that the repository lacks to the files of a release. The update of every earlier
 * release writes these files, and so brings commands that it has never heard of.
 * @param manifest the text of the repository's package.json, or null
 */
export function withMissingScripts(release: ProgramRelease, manifest: string | null): ProgramRelease {
  const there = parsed(manifest);
  const scripts = there?.scripts ?? {};
  const commands = Object.entries(NPM_SCRIPTS);
  const missing = commands.filter(([name]) => !Object.hasOwn(scripts, name));
  // Leave a package.json alone that has none of our scripts.
  if (missing.length === 0 || !commands.some(([name, text]) => scripts[name] === text)) return release;
  const indent = /^[ \t]+(?=")/m.exec(manifest ?? '')?.[0] ?? 2;
  const json = JSON.stringify({ ...there, scripts: { ...scripts, ...Object.fromEntries(missing) } }, null, indent);
  const text = `${json}\n`.replaceAll('\n', manifest?.includes('\r\n') === true ? '\r\n' : '\n');
  return { ...release, action: { ...release.action, [PACKAGE_JSON]: text } };
}

function parsed(manifest: string | null): { readonly scripts?: Readonly<Record<string, unknown>> } | null {
  try {
    return JSON.parse(manifest ?? 'null');
  } catch {
    return null;
  }
}
