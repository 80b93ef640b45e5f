/** Advice for an SSH server that forwards no ports: a sentence without its full stop. */
export const ALLOW_FORWARDING_HINT =
  'Set `AllowTcpForwarding local` in its sshd_config, or in a `Match` block there, remove any PermitOpen that forbids it, and reload sshd';
