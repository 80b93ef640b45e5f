import { hostPort } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { shellQuote } from '../base/shell-text.ts';
import { selectHostsByAddress } from './chosen-hosts.ts';

/**
 * Returns the commands that end a cluster and delete its data. Only a person may run them; this program never does.
 * @param hosts addresses, or [] for all
 * @throws DeployError E_UNKNOWN_HOST
 */
export function destroyCommands(cluster: ClusterJson, hosts: readonly string[]): string {
  return [
    `# These commands delete the data of ${cluster.cluster} for good. They run only if you run them.`,
    '# First check that there is a backup and that it can be restored. Remove the hosts from cluster.yaml only afterwards.',
    ...selectHostsByAddress(cluster, hosts).flatMap(commandsOf),
    '',
  ].join('\n');
}

/** The kinds of data folders to delete. Left on a machine, they would keep a new cluster from starting there. */
const USES: ReadonlySet<string> = new Set(['meta', 'storage', 'state-copy']);

function commandsOf(host: CompiledHost): string[] {
  const services = [...host.be, ...(host.fe === null ? [] : [host.fe])];
  const folders = services.flatMap(service => service.folders.filter(({ use }) => USES.has(use)).map(one => one.host));
  const outside = new Set(folders.filter(folder => !folder.startsWith(`${host.deploy_dir}/`)));
  const { ssh } = host;
  const port = ssh.port === 22 ? '' : ` -p ${ssh.port}`;
  const jump =
    ssh.bastion === null
      ? ''
      : ` -J ${shellQuote(`${ssh.bastion.user}@${hostPort(ssh.bastion.host, ssh.bastion.port)}`)}`;
  const sudo = ssh.sudo ? 'sudo -n ' : '';
  return [
    '',
    `# ${host.address}: ${services.map(({ name }) => name).join(', ')}`,
    // Pass the commands as ssh's input: as separate lines, they would run on the local machine if ssh failed.
    `ssh${port}${jump} ${shellQuote(`${ssh.user}@${ssh.host}`)} sh -e <<'END'`,
    // Unset COMPOSE_FILE and COMPOSE_PROJECT_NAME: if the machine sets them, Compose would stop another project.
    `${sudo}env -u COMPOSE_FILE -u COMPOSE_PROJECT_NAME docker compose --project-directory ${shellQuote(host.deploy_dir)} down`,
    `${sudo}rm -rf --one-file-system ${[host.deploy_dir, ...outside].map(shellQuote).join(' ')}`,
    'END',
  ];
}
