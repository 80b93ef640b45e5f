import { setTimeout as sleep } from 'node:timers/promises';
import { plural } from '#compiler/base/message-text.ts';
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
import type {
  ExaminedMachine,
  MachineCheckResults,
  MachineExaminer,
} from '../run/machines/machine-examiner.ts';
import { askYesNo, canPromptUser } from './ask.ts';
import { printNotice } from './output.ts';
import { teamInTerminal } from './tell-team.ts';

const lacksItsAddress = ({ conditionResults }: ExaminedMachine): boolean =>
  conditionResults.some(
    ({ name, level }) => name === HAS_ITS_ADDRESS.name && (level === 'fail' || level === 'warn'),
  );

/**
 * Returns the problems that `doctor --fix` can fix. Skips machines that another run has locked, and machines without
 * their declared address: SSH may have led to a gateway.
 */
export const fixableProblems = ({ machines }: MachineCheckResults): AutoFixableCheck[] =>
  machines.flatMap(examined =>
    examined.machine.lock === null && !lacksItsAddress(examined)
      ? autoFixableChecksOfHost(examined.host.address, examined.conditionResults)
      : [],
  );

type Preparer = Pick<MachineExaminer, 'look' | 'make' | 'recordWarnings' | 'generatedFolder'>;

/**
 * Lists the fixes that the machines need, such as installing Docker, asks for confirmation once, and applies them.
 * @param yes true with `--yes`, which skips the confirmation
 * @param fix true for `doctor --fix`. A deploy does not offer to close folders, because that may lock out their readers.
 * @returns the results of checking the machines again; null if nothing was changed
 */
export async function prepareMachines(
  examiner: Preparer,
  results: MachineCheckResults,
  { yes = false, fix = false }: { readonly yes?: boolean; readonly fix?: boolean },
): Promise<MachineCheckResults | null> {
  const checksToFix = fixableProblems(results).filter(
    ({ result }) => fix || result.name !== OWN_FOLDERS_ARE_CLOSED.name,
  );
  if (checksToFix.length === 0) return null;

  const memoryFailure = results.machines
    .flatMap(({ conditionResults }) => conditionResults)
    .find(({ code }) => code === 'E_MEMORY');
  if (memoryFailure !== undefined) {
    printNotice(`No machine was prepared. ${memoryFailure.says} ${memoryFailure.todo}.`);
    return null;
  }

  const hosts = hostsToPrepare(checksToFix);
  const machines = plural(hosts.length, 'machine');
  printNotice(
    `To prepare ${hosts.length === 1 ? hosts[0] : `${machines} (${addressRangeText(hosts)})`}:`,
  );
  for (const line of proposedFixLines(checksToFix)) printNotice(line);

  if (!yes && !canPromptUser()) {
    printNotice('Nothing was changed: nobody can answer here. `--yes` agrees to these changes.');
    return null;
  }
  if (!yes && !(await askYesNo(`Make these changes on ${machines}, as root?`))) return null;

  printNotice('Working. Packages may take a few minutes …');
  const hostsByError = new Map<string, string[]>();
  const appliedFixes = await Promise.all(
    results.machines.map(machine =>
      applyFixes(examiner, machine, { fixableChecks: checksToFix, hostsByError }),
    ),
  );

  const notes = [...hostsByError].map(([message, places]) =>
    newNote({ severity: 'error', places, message }),
  );
  for (const line of notes.flatMap(note => renderNoteForTerminal(note, 'never'))) printNotice(line);
  for (const text of examiner.recordWarnings()) printNotice(`warning: ${text}`);

  // The machines' own words are not masked, so they stay here.
  const failedHosts = [...new Set([...hostsByError.values()].flat())];
  await teamInTerminal(examiner.generatedFolder)?.tell({
    command: 'doctor --fix',
    outcome: failedHosts.length === 0 ? 'changed' : 'failed',
    details: [`Plan: ${[...new Set(checksToFix.map(({ result }) => result.todo))].join('; ')}`],
    verdict:
      failedHosts.length === 0
        ? `The changes are made on ${addressRangeText(hosts)}.`
        : `A change failed on ${addressRangeText(failedHosts)}.`,
  });

  const fixed = new Set(appliedFixes.flat());
  const opened = results.machines.filter(({ host }) =>
    fixed.has(fixKey(host.address, FIREWALL_LETS_MACHINES_IN.name)),
  );
  for (const line of leftToOpenLines(opened)) printNotice(line);
  return examineUntilSettled(examiner, fixed);
}

/** Says what the firewalls of these machines may still block, now that they let the other machines in. */
function leftToOpenLines(opened: readonly ExaminedMachine[]): string[] {
  const needs = opened.map(({ host, fleet }) => {
    const vrrp = host.tools?.some(({ name }) => name === KEEPALIVED)
      ? ['VRRP between the proxies']
      : [];
    return {
      address: host.address,
      ports: [...portsForClients(fleet.desired, host), ...vrrp].join(', '),
    };
  });
  const lines = [...Map.groupBy(needs, ({ ports }) => ports)].flatMap(([ports, machines]) =>
    wrapText(`${ports} on ${addressRangeText(machines.map(({ address }) => address))}`, 2),
  );
  if (lines.length === 0) return [];

  return [
    'Nothing was opened to clients. Open these ports for their addresses yourself:',
    ...lines,
  ];
}

const NO_DOWNLOAD_HINT =
  " The machine must reach Docker's repository. If it cannot, install Docker from a mirror by hand.";

const fixKey = (host: string, check: string): string => `${host} ${check}`;

/**
 * Applies the fixes that one machine needs.
 * @param hostsByError collects the addresses of the machines by error text
 * @returns a key (address and condition) for each fix that succeeded
 */
async function applyFixes(
  examiner: Preparer,
  machine: ExaminedMachine,
  {
    fixableChecks,
    hostsByError,
  }: {
    readonly fixableChecks: readonly AutoFixableCheck[];
    readonly hostsByError: Map<string, string[]>;
  },
): Promise<string[]> {
  const { address } = machine.host;
  const appliedFixes: string[] = [];

  for (const { result } of fixableChecks.filter(({ host }) => host === address)) {
    const error = await examiner.make(machine, result.changes, result.todo);
    if (error === null) {
      appliedFixes.push(fixKey(address, result.name));
      continue;
    }

    const lastLines = error.split('\n').slice(-3).join(' ');
    const text = `${result.todo}: ${lastLines}${/^curl: /m.test(error) ? NO_DOWNLOAD_HINT : ''}`;
    hostsByError.set(text, [...(hostsByError.get(text) ?? []), address]);
  }
  return appliedFixes;
}

/**
 * Milliseconds to wait before each check of the fixes. Some fixes take seconds to work, such as a clock's time sync.
 */
const PAUSES_MS = [0, 3000, 10_000];

async function examineUntilSettled(
  examiner: Preparer,
  appliedFixes: ReadonlySet<string>,
): Promise<MachineCheckResults> {
  for (const pause of PAUSES_MS.slice(0, -1)) {
    await sleep(pause);
    const results = await examiner.look();
    const isUnsettled = fixableProblems(results).some(({ host, result }) =>
      appliedFixes.has(fixKey(host, result.name)),
    );
    if (!isUnsettled) return results;
  }

  await sleep(PAUSES_MS.at(-1));
  return examiner.look();
}
