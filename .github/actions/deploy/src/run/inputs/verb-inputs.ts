import { DeployError } from '../../base/error.ts';
import { inputsOfVerb, VERB_NAMES, type VerbInput } from '../../base/verbs.ts';

/**
 * Refuses an input that a command would ignore. Otherwise `stop` with a machine in `what` would show that machine to the
 * approver, and stop all of them.
 * @param given '' for an input that is not given
 * @throws DeployError E_INPUT
 */
export function rejectInputsNotTaken(
  command: string,
  taken: readonly VerbInput[],
  given: (name: VerbInput) => string,
): void {
  const allInputs = new Set(VERB_NAMES.flatMap(inputsOfVerb));
  const extra = [...allInputs].filter(name => given(name).trim() !== '' && !taken.includes(name));
  if (extra.length === 0) return;

  const quoted = (names: readonly VerbInput[]): string[] => names.map(name => `\`${name}\``);
  throw new DeployError({
    code: 'E_INPUT',
    message: `${command} does not take ${quoted(extra).join(' or ')}. Nothing was done.`,
    hint:
      taken.length === 0
        ? 'Leave that out.'
        : `Leave that out: ${command} takes ${quoted(taken).join(', ')}.`,
  });
}
