import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import { identityOf } from '../place.ts';
import { current, type Node, reachable, up, type View } from '../situation.ts';
import type { Container } from '../world.ts';
import type { DeclaredBySql, SqlDifference } from './entry.ts';

/** Gives settings to a running node, which keeps them until it ends. An FE hands them on to all others. */
export interface SetSettings {
  readonly kind: 'setSettings';
  readonly service: ServiceName;
  /** Its address, and the port by which the cluster knows it. */
  readonly node: { readonly host: string; readonly port: number };
  readonly settings: Readonly<Record<string, string>>;
  /** Digest of the container, and that of the service with these settings. */
  readonly expects: string;
  readonly digest: string;
}

/** Running nodes get the lines of their conf files that they can take over, so that they need no restart. */
export const settings: DeclaredBySql<SetSettings> = {
  kind: 'setSettings',
  title: 'change settings of SERVICE on HOST live',
  text: 'changing settings of',
  differences(v) {
    const isForAll = v.frontends.every(({ selected, host }) => selected || host.maintenance);
    return [...v.frontends, ...v.backends].flatMap((node): SqlDifference<SetSettings>[] => {
      const { host, service, container, row } = node;
      const change = v.world.live_changes?.[node.key];
      if (!reachable(node) || !up(node, v.memory) || container === null || row === null) return [];
      if (current(node) && !isChanging(container)) return [];
      if (change?.from !== container.digest || change.to !== service.digest) return [];
      if (container.declines === service.digest) return [];
      if (service.kind === 'fe' ? !isForAll : !mayUpdate(v, row)) return [];
      const { path, settings: values, from: expects, to: digest } = change;
      const process = { host: host.address, service: service.name, expects, started_at: container.started_at };
      const again = Object.entries(values).map(([name, value]) => `${name} = ${value} again`);
      const changed = v.world.changed_settings?.[`${host.address}/${path}`] ?? `${path} differs`;
      return [
        {
          wave: 'change settings without a restart',
          at: node,
          reason: current(node) ? again.join(', ') : changed,
          first: [{ kind: 'announce', ...process, settings: Object.keys(values) }],
          statement: {
            kind: 'setSettings',
            service: service.name,
            node: identityOf(node),
            settings: values,
            expects,
            digest,
          },
          last: [{ kind: 'settle', ...process, digest, path }],
        },
      ];
    });
  },
  // `settle` records them. Until then, everybody goes by the conf file.
  after: world => world,
  // The key has the digest and the changing settings of each container.
  proofKey: () => '',
};

const isChanging = ({ changing = [] }: Container): boolean => changing.length > 0;

/**
 * Only root may change settings of BEs unless somebody has granted it (ColumnPrivilege.java), and a session reaches only the
 * nodes of its own warehouse.
 */
const mayUpdate = ({ desired }: View, { raw }: NonNullable<Node['row']>): boolean =>
  desired.user === undefined && /^(default_warehouse)?$/.test(raw['WarehouseName'] ?? '');
