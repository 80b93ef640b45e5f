import { type Change, SETTINGS_FILE } from '../conditions/fix.ts';
import { quote } from '../ssh/quote.ts';
import { shortScript } from '../ssh/short-script.ts';
import makeChangeScript from './make-change.sh';

/** The name under which the script runs, so that people find it among the processes of a machine. */
export const MAKES_CHANGE = 'starrocks-ha-change';

function words(change: Change): readonly string[] {
  switch (change.kind) {
    case 'setting':
      return ['setting', SETTINGS_FILE, change.name, change.value];
    case 'write':
    case 'add':
      return [change.kind, change.path, ...change.lines];
    case 'run':
    case 'try':
      return ['run', ...change.words];
  }
}

/** Returns the command that applies one fix to a machine. The script is constant; values are passed as arguments. */
export const makeChangeCommand = (change: Change): string =>
  ['sh', '-c', quote(shortScript(makeChangeScript)), MAKES_CHANGE, ...words(change).map(quote)].join(' ');
