import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../error.ts';
import { becomeRootHint } from '../world/not-root.ts';

export interface ObserveOutput {
  /** A session sends bytes; a single command prints base64 text. */
  readonly stdout: string | Buffer;
  readonly stderr: string;
  readonly code: number | null;
}

export const unreadableClockError = ({ address }: CompiledHost, said: string): DeployError =>
  new DeployError({
    code: 'E_OBSERVE',
    host: address,
    step: 'observe',
    message: `\`date +%s\` on ${address} printed ${JSON.stringify(said.slice(0, 100))} instead of the seconds since 1970.`,
    hint: 'Install coreutils on that machine, or check which other `date` comes first in its PATH.',
  });

/** csh and tcsh do not understand a script between quotes; their error depends on the word at which they stop. */
const CSH =
  /endif not found|Unmatched ['"]|Missing }|Badly placed|Event not found|Undefined variable|Illegal variable/i;

export function incompleteObservationError(host: CompiledHost, { stderr, code }: ObserveOutput): DeployError {
  const said = stderr.trim().split('\n').at(-1)?.slice(0, 300) ?? '';
  if (/^sudo:|\bsudo: (command )?not found/m.test(stderr)) {
    return new DeployError({
      code: 'E_SUDO',
      host: host.address,
      step: 'observe',
      message: `sudo on ${host.address} does not let ${host.ssh.user} run commands without a password: ${said}.`,
      hint: `Add a file to /etc/sudoers.d with \`${host.ssh.user} ALL=(ALL) NOPASSWD: ALL\`, or take \`sudo: true\` out of cluster.yaml.`,
    });
  }
  if (CSH.test(stderr)) {
    return new DeployError({
      code: 'E_LOGIN_SHELL',
      host: host.address,
      step: 'observe',
      message: `The login shell of ${host.ssh.user} on ${host.address} is csh or tcsh, which cannot run the commands of a deploy: ${said}.`,
      hint: `Change it with \`sudo chsh -s /bin/bash ${host.ssh.user}\`, or set another \`ssh: { user }\` in cluster.yaml.`,
    });
  }
  return new DeployError({
    code: 'E_OBSERVE',
    host: host.address,
    step: 'observe',
    message: `${host.address} did not answer as expected (exit ${code ?? 'none'}${said === '' ? '' : `: ${said}`}).`,
    hint: 'Log in there with the same user. Check that the shell starts, and that sh, coreutils, awk and util-linux are installed.',
  });
}

export const missingToolsError = ({ address }: CompiledHost, lacking: readonly string[]): DeployError =>
  new DeployError({
    code: 'E_TOOLS',
    host: address,
    step: 'observe',
    message: `${address} has no ${lacking.join(', no ')}, but this run needs that to check the machine.`,
    hint: 'Install coreutils, findutils, grep, sed, an awk, tar and util-linux on that machine.',
  });

export const unreadableDataError = (host: CompiledHost, paths: readonly string[]): DeployError =>
  new DeployError({
    code: 'E_PERMISSION',
    host: host.address,
    step: 'observe',
    message: `The user ${host.ssh.user} may not look into ${paths.join(', ')} on ${host.address}, so its contents are unknown.`,
    hint: `To be root there, ${becomeRootHint(host)}.`,
  });
