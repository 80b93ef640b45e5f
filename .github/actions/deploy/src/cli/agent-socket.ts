/** OpenSSH for Windows runs its agent as a service at this pipe, and sets no variable. */
const WINDOWS_AGENT_PIPE = String.raw`\\.\pipe\openssh-ssh-agent`;

/** Returns where the person's ssh-agent listens, if one runs; undefined if nothing says so. */
export const defaultAgentSocket = (): string | undefined =>
  process.env['SSH_AUTH_SOCK'] || (process.platform === 'win32' ? WINDOWS_AGENT_PIPE : undefined);
