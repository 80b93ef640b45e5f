interface Cluster {
  readonly hosts: readonly { readonly address: string; readonly fe: object | null }[];
  readonly master_host: string;
  readonly fe_ports: { readonly query_port: number };
  readonly password_env: string | null;
}

/**
 * Returns the `mysql` command line that connects to the cluster as root.
 * @param endpoint the virtual IP or a proxy, and its port; if null, the command connects to the first FE
 */
export function mysqlCommand(
  { hosts, master_host, fe_ports, password_env }: Cluster,
  endpoint: { readonly address: string; readonly port: number } | null,
): string {
  const firstFe = hosts.find(({ fe }) => fe !== null)?.address ?? master_host;
  const { address, port } = endpoint ?? { address: firstFe, port: fe_ports.query_port };
  return `mysql -h ${address} -P ${port} -u root${password_env === null ? '' : ' -p'}`;
}
