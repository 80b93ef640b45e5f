import { DeployError } from '../error.ts';
import { secretValue } from '../repository/secret-value.ts';

export interface NewPassword {
  /** The environment variable that holds the password; null for the default from `newPasswordVariable`. */
  readonly variable: string | null;
  /** The password itself, from an input of a workflow; null: read the variable. */
  readonly value: string | null;
}

/** Returns the default environment variable for the new password. */
export const newPasswordVariable = (oldVariable: string): string => `${oldVariable}_NEW`;

/**
 * Reads the new password as a deploy will read it later.
 * @throws DeployError E_NEW_PASSWORD if people or programs could not log in with it
 */
export function readNewPassword(value: string | undefined, variable: string): string {
  const password = secretValue(value);
  if (password === '')
    throw newPasswordError(`${variable} is empty`, `Put the new password into the environment variable ${variable}.`);
  if (/\p{Cc}/u.test(password))
    throw newPasswordError(
      `${variable} has several lines or a control character`,
      'Give the password alone, on one line.',
    );
  if (password.trim() !== password)
    throw newPasswordError(
      `${variable} begins or ends with a blank`,
      'Remove the blank: other programs may not keep it.',
    );
  return password;
}

export const newPasswordError = (what: string, hint: string): DeployError =>
  new DeployError({ code: 'E_NEW_PASSWORD', message: `The password was not changed: ${what}.`, hint });
