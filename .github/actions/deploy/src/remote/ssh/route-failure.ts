import { DeployError, type Problem } from '../../base/error.ts';
import { REFUSED_SSH_PORT } from '../../planner/world/machines/silent-machine.ts';

/** The bastion or proxy in front of a machine has failed, so nothing is known of the machine itself. */
export class BastionError extends DeployError {}

/** The machine's SSH server has greeted, but has not finished the login in time. */
export class StalledLoginError extends DeployError {}

/** Returns an error with these changes. It keeps a class of this file, which says how far the login came. */
export function withProblem(error: DeployError, changes: Partial<Problem>): DeployError {
  const Kind = [BastionError, StalledLoginError].find(kind => error instanceof kind) ?? DeployError;
  return new Kind({ ...error.problem, ...changes });
}

export const sshCancelledError = (address: string): DeployError =>
  new DeployError({
    code: 'E_CANCELLED',
    host: address,
    message: `The run was cancelled while it talked to ${address}.`,
    hint: 'Nothing was changed by that. Run it again.',
  });

export const sshUnreachableError = (address: string, name: string, reason: string): DeployError =>
  new DeployError({
    code: 'E_UNREACHABLE',
    host: address,
    message: `${name} cannot be reached over SSH: ${reason}.`,
    hint: REFUSED_SSH_PORT.sign.test(reason)
      ? `${REFUSED_SSH_PORT.cause} ${REFUSED_SSH_PORT.todo} or correct \`ssh.port\`.`
      : 'Check that the machine is up, that its SSH server runs, and that this runner can reach it. `ssh.ssh_host` and `ssh.port` set the address.',
  });
