import { setTimeout as sleep } from 'node:timers/promises';
import { plural } from '#compiler/diagnostics/message-text.ts';
import { groupBy } from '../base/group-by.ts';
import { FIREWALL_LETS_MACHINES_IN, portsForClients } from '../planner/conditions/firewall.ts';
import { HAS_ITS_ADDRESS } from '../planner/conditions/network.ts';
import { OWN_FOLDERS_ARE_CLOSED } from '../planner/conditions/open-folders.ts';
import { KEEPALIVED } from '../planner/world/nodes/placement.ts';
import { addressRangeText } from '../report/addresses.ts';
import {
  type AutoFixableCheck,
  autoFixableChecksOfHost,
  hostsToPrepare,
  proposedFixLines,
} from '../report/doctor-report.ts';
import { newNote } from '../report/note.ts';
import { renderNoteForTerminal } from '../report/note-renderers.ts';
import { wrapText } from '../report/terminal-text.ts';
import type { ExaminedMachine, MachineCheckResults, MachineExaminer } from '../run/machine-examiner.ts';
import { askYesNo, canPromptUser } from './ask.ts';
import { printNotice } from './output.ts';

const lacksItsAddress = ({ conditionResults }: ExaminedMachine): boolean =>
  conditionResults.some(({ name, level }) => name === HAS_ITS_ADDRESS.name && (level === 'fail' || level === 'warn'));

/**
 * Returns the problems that `doctor --fix` can fix. Skips machines that another run has locked, and machines without
 * their declared address: SSH may have led to a gateway.
 */
export const fixableProblems = ({ machines }: MachineCheckResults): AutoFixableCheck[] =>
  machines.flatMap(one =>
    one.machine.lock === null && !lacksItsAddress(one)
      ? autoFixableChecksOfHost(one.host.address, one.conditionResults)
      : [],
  );

type Preparer = Pick<MachineExaminer, 'look' | 'make' | 'recordWarnings'>;

/**
 * Lists the fixes that the machines need, such as installing Docker, asks for confirmation once, and applies them.
 * @param yes true with `--yes`, which skips the confirmation
 * @param fix true for `doctor --fix`. A deploy does not offer to close folders, because that may lock out their readers.
 * @returns the results of checking the machines again; null if nothing was changed
 */
export async function prepareMachines(
  examiner: Preparer,
  seen: MachineCheckResults,
  { yes = false, fix = false }: { readonly yes?: boolean; readonly fix?: boolean },
): Promise<MachineCheckResults | null> {
  const lacking = fixableProblems(seen).filter(({ result }) => fix || result.name !== OWN_FOLDERS_ARE_CLOSED.name);
  if (lacking.length === 0) return null;

  const tooSmall = seen.machines.flatMap(({ conditionResults }) =>
    conditionResults.filter(({ code }) => code === 'E_MEMORY'),
  );
  if (tooSmall[0] !== undefined) {
    printNotice(`No machine was prepared. ${tooSmall[0].says} ${tooSmall[0].todo}.`);
    return null;
  }

  const hosts = hostsToPrepare(lacking);
  const machines = plural(hosts.length, 'machine');
  printNotice(`To prepare ${hosts.length === 1 ? hosts[0] : `${machines} (${addressRangeText(hosts)})`}:`);
  for (const line of proposedFixLines(lacking)) printNotice(line);
  if (!yes && !canPromptUser())
    printNotice('Nothing was changed: nobody can answer here. `--yes` agrees to these changes.');
  if (!yes && !(canPromptUser() && (await askYesNo(`Make these changes on ${machines}, as root?`)))) return null;
  printNotice('Working. Packages may take a few minutes …');
  const failures = new Map<string, string[]>();
  const done = await Promise.all(
    seen.machines.map(one => prepareOne(examiner, one, { fixableChecks: lacking, hostsByError: failures })),
  );
  const notes = [...failures].map(([message, places]) => newNote({ severity: 'error', places, message }));
  for (const line of notes.flatMap(note => renderNoteForTerminal(note, 'never'))) printNotice(line);
  for (const text of examiner.recordWarnings()) printNotice(`warning: ${text}`);
  const fixed = new Set(done.flat());
  const opened = seen.machines.filter(({ host }) => fixed.has(key(host.address, FIREWALL_LETS_MACHINES_IN.name)));
  for (const line of leftToOpenLines(opened)) printNotice(line);
  return examineUntilSettled(examiner, fixed);
}

/** Says what the firewalls of these machines may still block, now that they let the other machines in. */
function leftToOpenLines(opened: readonly ExaminedMachine[]): string[] {
  const needs = opened.map(({ host, fleet }) => {
    const vrrp = host.tools?.some(({ name }) => name === KEEPALIVED) ? ['VRRP between the proxies'] : [];
    return { address: host.address, ports: [...portsForClients(fleet.desired, host), ...vrrp].join(', ') };
  });
  const lines = [...groupBy(needs, ({ ports }) => ports)].flatMap(([ports, alike]) =>
    wrapText(`${ports} on ${addressRangeText(alike.map(({ address }) => address))}`, 2),
  );
  return lines.length === 0
    ? []
    : ['Nothing was opened to clients. Open these ports for their addresses yourself:', ...lines];
}

const NO_DOWNLOAD_HINT =
  " The machine must reach Docker's repository. If it cannot, install Docker from a mirror by hand.";

const key = (host: string, check: string): string => `${host} ${check}`;

/**
 * Applies the fixes that one machine needs.
 * @param of.failures collects the addresses of the machines by error text
 * @returns a key (address and condition) for each fix that succeeded
 */
async function prepareOne(
  examiner: Preparer,
  machine: ExaminedMachine,
  {
    fixableChecks,
    hostsByError,
  }: { readonly fixableChecks: readonly AutoFixableCheck[]; readonly hostsByError: Map<string, string[]> },
): Promise<string[]> {
  const { address } = machine.host;
  const done: string[] = [];
  for (const { result } of fixableChecks.filter(({ host }) => host === address)) {
    const error = await examiner.make(machine, result.changes, result.todo);
    const text = `${result.todo}: ${error?.split('\n').slice(-3).join(' ')}${/^curl: /m.test(error ?? '') ? NO_DOWNLOAD_HINT : ''}`;
    if (error === null) done.push(key(address, result.name));
    else hostsByError.set(text, [...(hostsByError.get(text) ?? []), address]);
  }
  return done;
}

/**
 * Milliseconds to wait before each check of the fixes. Some fixes take seconds to work, such as a clock's time sync.
 */
const PAUSES = [0, 3000, 10_000];

async function examineUntilSettled(examiner: Preparer, done: ReadonlySet<string>): Promise<MachineCheckResults> {
  for (const pause of PAUSES.slice(0, -1)) {
    await sleep(pause);
    const seen = await examiner.look();
    if (!fixableProblems(seen).some(({ host, result }) => done.has(key(host, result.name)))) return seen;
  }
  await sleep(PAUSES.at(-1));
  return examiner.look();
}
