/** Reads the ways out of a refusal, as a person does who wants the commit deployed in the end. */

import type { Remedy, WayOut } from '#compiler/base/way-out.ts';
import type { DraftHost } from '../worlds/declared.ts';
import type { Command } from '../worlds/operator/site.ts';
import { type ClusterFile, placesIn, withFieldsOf, withHostAt } from './cluster-file.ts';
import { compiles, paperYaml } from './ordinary-yaml.ts';

/** A problem of `--json`. */
export interface Printed {
  readonly code: string;
  readonly host: string | null;
  readonly hint: string;
  readonly detail?: readonly string[];
  readonly ways_out?: readonly WayOut[];
}

export interface Situation {
  /** The file of the last deploy, which was refused. */
  readonly file: ClusterFile;
  /** The last file that was deployed as a whole. */
  readonly deployed: ClusterFile;
  /** Of the lab's machines. */
  readonly addresses: readonly string[];
  readonly releases: readonly string[];
  /** A machine that no commit of the life names. */
  readonly spare: number;
}

type FileEdit = (file: ClusterFile) => ClusterFile;

export type Deed =
  | { readonly edit: FileEdit }
  | { readonly command: Command }
  | { readonly sql: string }
  | { readonly shell: string; readonly host: string };

export interface Way {
  /** Nobody takes a way with the same name twice for one commit. */
  readonly name: string;
  /** A deploy follows them. */
  readonly deeds: readonly Deed[];
}

export const withDeeds = (file: ClusterFile, deeds: readonly Deed[]): ClusterFile =>
  deeds.reduce((edited, deed) => ('edit' in deed ? deed.edit(edited) : edited), file);

/** Returns the ways that the person can take, in the printed order. A way that only gives the change up is none. */
export function possibleWays(problem: Printed, situation: Situation): Way[] {
  const { file, deployed } = situation;
  return (problem.ways_out ?? waysInWords(problem)).flatMap(remedies => {
    const parts = remedies.map(remedy => deedsFor(remedy, problem, situation));
    if (parts.includes(null)) return [];
    const deeds = parts.flatMap(part => part ?? []);
    const edited = withDeeds(file, deeds);
    const isOnlyEdit = deeds.length > 0 && deeds.every(deed => 'edit' in deed);
    if (isOnlyEdit && [file, deployed].map(paperYaml).includes(paperYaml(edited))) return [];
    return compiles(edited)
      ? { name: `${problem.code} ${problem.host}: ${JSON.stringify(remedies)}`, deeds }
      : [];
  });
}

/** Only refusals of the plan have their ways out as values. */
function waysInWords({ hint }: Printed): WayOut[] {
  if (/remove `maintenance: true`/.test(hint))
    return [[{ edit: 'set', key: 'maintenance', value: false }]];
  return [
    [{ fix: 'other' }],
    ...(/(deploy|run this) again/i.test(hint) ? [[{ run: 'again' } as const]] : []),
  ];
}

const STATEMENT = /^(ALTER|SET|DROP) /;
const SHELL_COMMAND = /^(sudo|docker|mv|cd|mkdir|rm) /;

/** Returns null if the person cannot do it. Manual work counts only if its statements or commands are printed. */
function deedsFor(remedy: Remedy, problem: Printed, situation: Situation): Deed[] | null {
  const host = remedy.host ?? problem.host ?? '';
  if ('wait' in remedy) return [];
  // The deploy that follows each way has no options.
  if ('run' in remedy && remedy.options?.['allow-outage'] !== undefined) return null;
  if ('run' in remedy)
    return remedy.run === 'deploy' || remedy.run === 'again' ? [] : [{ command: remedy }];
  if ('edit' in remedy) {
    const edit = editFor(remedy, situation.addresses.indexOf(host), situation);
    return edit && [{ edit }];
  }
  const quoted = problem.hint.split('`').filter((_, index) => index % 2 === 1);
  const deeds = [...quoted, ...(problem.detail ?? [])].flatMap((line): Deed[] => {
    if (STATEMENT.test(line)) return [{ sql: line }];
    return SHELL_COMMAND.test(line) ? [{ shell: line, host }] : [];
  });
  return deeds.length === 0 ? null : deeds;
}

function editFor(
  remedy: Extract<Remedy, { edit: string }>,
  place: number,
  situation: Situation,
): FileEdit | null {
  const { deployed, releases, spare } = situation;
  const old = deployed.hosts[place] ?? null;
  const atHost =
    (edit: (host: DraftHost) => DraftHost | null): FileEdit =>
    file => {
      const host = file.hosts[place];
      return host == null ? file : withHostAt(file, place, edit(host));
    };
  const value = 'value' in remedy ? remedy.value : undefined;
  switch ([remedy.edit, ...('key' in remedy ? [remedy.key] : [])].join(' ')) {
    case 'set allow_outage':
      return file => ({ ...file, allow_outage: true });
    case 'set maintenance':
      return value === false ? ({ resting: _, ...file }) => file : null;
    case 'set starrocks.version':
      return file => ({ ...file, release: releases.indexOf(`${value}`) });
    case 'set fe':
      return atHost(host => ({ ...host, fe: value as DraftHost['fe'] }));
    case 'set be':
      return atHost(host => (host.fe === null ? null : { ...host, be: 0 }));
    case 'revert':
      return place < 0 ? null : file => withHostAt(file, place, old);
    case 'revert folders':
      return old && atHost(host => withFieldsOf(host, old, ['disks', 'data', 'meta']));
    case 'revert hosts':
      return file =>
        placesIn(deployed).reduce(
          (edited, one) => withHostAt(edited, one, deployed.hosts[one] ?? null),
          file,
        );
    case 'add-host':
      return file => withHostAt(file, spare, { fe: 'follower', be: 1, be_ports_moved: false });
    default:
      return null;
  }
}
