import { shellQuote } from '../ssh/quote.ts';

/** A change that root makes on a machine. Its values are data: no shell reads them. */
export type MachineChange =
  /** A sysctl setting. It applies at once, and after each reboot. */
  | { readonly kind: 'setting'; readonly name: string; readonly value: string }
  /** `write` replaces the file, and `add` adds the lines at its end, also where its last line has no line break. */
  | { readonly kind: 'write' | 'add'; readonly path: string; readonly lines: readonly string[] }
  /** Runs a command. If a `try` fails, the next change still runs. */
  | { readonly kind: 'run' | 'try'; readonly words: readonly string[] };

export interface Fix {
  /** The advice, as one sentence without its full stop. */
  readonly todo: string;
  /** The command that does it; '' if there is none. */
  readonly command: string;
  /** The command as data, for `doctor --fix`. Absent if a person must decide, because it could harm other programs. */
  readonly changes?: readonly MachineChange[];
}

/** A fix that harms nothing: `doctor` prints it, and `doctor --fix` makes the same changes. */
export const safeFix = (todo: string, changes: readonly MachineChange[]): Fix =>
  changes.length === 0 ? { todo, command: '' } : { todo, command: shellCommandOfChanges(changes), changes };

/** Returns the fix without its changes, so that a person decides: `doctor --fix` skips it. */
export const manualFix = ({ todo, command }: Fix): Fix => ({ todo, command });

export const commandChange = (...words: readonly string[]): MachineChange => ({ kind: 'run', words });

export const SYSCTL_FILE = '/etc/sysctl.d/90-starrocks.conf';

/** Returns one command line that makes these changes, all settings of the kernel at once. */
export function shellCommandOfChanges(changes: readonly MachineChange[]): string {
  const settings = changes.flatMap(one => (one.kind === 'setting' ? [`${one.name} = ${one.value}`] : []));
  const written =
    settings.length === 0
      ? []
      : [`${added([settings.join('\n')], SYSCTL_FILE)} && sudo sysctl -p ${SYSCTL_FILE}`, ' && '];
  const others = changes.flatMap(one => {
    if (one.kind === 'setting') return [];
    if ('lines' in one) return [(one.kind === 'add' ? added : replaced)(one.lines, one.path), ' && '];
    return [`sudo ${one.words.map(word).join(' ')}`, one.kind === 'try' ? '; ' : ' && '];
  });
  return [...written, ...others].slice(0, -1).join('');
}

const replaced = (lines: readonly string[], path: string): string =>
  `echo ${shellQuote(lines.join('\n'))} | sudo tee ${word(path)}`;

/** The empty word ends a last line that has no line break. */
const added = (lines: readonly string[], path: string): string =>
  `printf '%s\\n' ${['', ...lines].map(shellQuote).join(' ')} | sudo tee -a ${word(path)}`;

const word = (text: string): string => (/^[\w@%+=:,./-]+$/.test(text) ? text : shellQuote(text));

export const fixText = ({ todo, command }: Fix): string => (command === '' ? `${todo}.` : `${todo}: \`${command}\`.`);
