import { holdsSecret } from '#compiler/rules/secret-conf.ts';
import { addressRangeText } from '../report/address-range.ts';
import type { SettingValues } from '../starrocks/cluster-seen.ts';

/** A node that does not name a setting has its default. */
const UNSET = 'the default';

/** A setting with several values on nodes that should be equal. */
export interface DifferingSetting {
  readonly key: string;
  /** The most common value first. */
  readonly values: readonly { readonly value: string; readonly nodes: readonly string[] }[];
}

/** Each node has its own value: addresses, ports and folders, and what an FE derives from its processors. */
const PER_NODE_SETTING =
  /_(dir|path|port)$|^(priority_networks|frontend_address|cluster_id|iceberg_worker_num_threads|query_deploy_threadpool_size|profile_process_blocking_queue_size)$/;

/**
 * Compares nodes of one kind and one release.
 * @param nodes settings by name of the node; a missing key has StarRocks' default
 */
export function differingSettings(nodes: ReadonlyMap<string, SettingValues>): DifferingSetting[] {
  const keys = new Set([...nodes.values()].flatMap(settings => Object.keys(settings)));
  return [...keys]
    .filter(key => !PER_NODE_SETTING.test(key))
    .sort()
    .flatMap(key => {
      const byValue = new Map<string, string[]>();
      for (const [name, settings] of nodes) {
        const value = settings[key] ?? UNSET;
        byValue.set(value, [...(byValue.get(value) ?? []), name]);
      }
      if (byValue.size === 1) return [];
      const values = [...byValue]
        .map(([value, names]) => ({
          value: value !== UNSET && holdsSecret(key, value) ? 'a secret' : value,
          nodes: names,
        }))
        .sort((a, b) => b.nodes.length - a.nodes.length);
      return [{ key, values }];
    });
}

/** Returns `key: usual, but other on 10.0.0.12.` */
export function differingSettingText({ key, values }: DifferingSetting): string {
  const [first, ...others] = values.map(({ value, nodes }) => ({ value: value === '' ? 'empty' : value, nodes }));
  const rest = others.map(({ value, nodes }) => `${value} on ${addressRangeText(nodes)}`);
  // If no value is the usual one, each gets its nodes.
  const usual = (first?.nodes.length ?? 0) > (others[0]?.nodes.length ?? 0);
  const lead = usual ? first?.value : `${first?.value} on ${addressRangeText(first?.nodes ?? [])}`;
  return `${key}: ${lead}, but ${rest.join(', ')}.`;
}
