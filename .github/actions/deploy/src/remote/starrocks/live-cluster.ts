import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { needsBackupRoles } from '../../planner/world/by-sql/backup-roles.ts';
import { hostOfPrometheusWithLogin } from '../../planner/world/firewall/http-login.ts';
import type { MachineRoute } from './cluster-state.ts';
import { LiveAccounts } from './live/accounts.ts';
import { ClusterAccess, type ClusterRoutes } from './live/cluster-access.ts';
import { LiveLoads } from './live/loads.ts';
import { LiveMembers } from './live/members.ts';
import { LiveProbes } from './live/probes.ts';
import { LiveReplicas } from './live/replicas.ts';
import { LiveSettings } from './live/settings.ts';
import { LiveStatements } from './live/statements.ts';
import { LiveVitals } from './live/vitals.ts';
import type { VolumeSettings } from './object-storage/storage-volume.ts';
import type { SqlAccount } from './session/login.ts';

/** The StarRocks cluster that runs on the machines, with one part for each kind of work. */
export class LiveCluster {
  readonly #access: ClusterAccess;
  readonly accounts: LiveAccounts;
  readonly loads: LiveLoads;
  readonly members: LiveMembers;
  readonly probes: LiveProbes;
  readonly replicas: LiveReplicas;
  readonly settings: LiveSettings;
  readonly statements: LiveStatements;
  readonly vitals: LiveVitals;

  constructor(
    desired: ClusterJson,
    routes: ClusterRoutes,
    account: SqlAccount,
    volume: VolumeSettings | undefined,
  ) {
    const { http_port, query_port } = desired.fe_ports;
    const options = {
      ...account,
      http_port,
      query_port,
      timeoutMs: desired.timeouts.query * 1000,
      volume,
      makesBackups: needsBackupRoles(desired),
      needsMetricsUser: hostOfPrometheusWithLogin(desired) !== undefined,
    };
    this.#access = new ClusterAccess(desired, routes, options);

    this.accounts = new LiveAccounts(this.#access);
    this.loads = new LiveLoads(this.#access);
    this.members = new LiveMembers(this.#access);
    this.probes = new LiveProbes(this.#access);
    this.replicas = new LiveReplicas(this.#access);
    this.settings = new LiveSettings(this.#access);
    this.statements = new LiveStatements(this.#access, this.members, this.probes);
    this.vitals = new LiveVitals(this.#access);
  }

  /** The FEs that may be asked, as `ClusterAccess.frontends` returns them. */
  frontends(): MachineRoute[] {
    return this.#access.frontends();
  }

  /** Call this before the FE on this machine stops, because it waits for its clients. */
  closeSessionsAt(address: string): void {
    this.#access.sessions.closeAt(address);
  }

  /** Reads the cluster's members, as `LiveMembers.readRows` does, and its accounts if the run manages them. */
  async readRows(
    before: Parameters<LiveMembers['readRows']>[0],
  ): ReturnType<LiveMembers['readRows']> {
    const rows = await this.members.readRows(before);
    return rows.known ? knownValue(await this.accounts.addTo(rows.value)) : rows;
  }
}
