import { isDeepStrictEqual } from 'node:util';
import { parse } from 'yaml';
import type { Remedy } from '#compiler/base/way-out.ts';
import type {
  BeService,
  Canary,
  ClusterJson,
  CompiledHost,
  FeService,
} from '#compiler/contract/cluster-json.ts';
import { removedServicesByHost } from '#deploy/planner/review/review.ts';
import { nodeServicesOf } from '#deploy/planner/world/nodes/placement.ts';
import { withDisksLost } from '../../../unit/planner/plan/worlds.ts';
import {
  compiledDraft,
  type Draft,
  type DraftHost,
  drafts,
  withChange,
  withoutRefusedCanary,
} from '../../declared.ts';
import { RELEASES, type Recipe } from '../../recipe.ts';

type EditRemedy = Extract<Remedy, { edit: string }>;

const indexOf = (address: string): number => Number(address.split('.').at(-1)) - 1;

/** The fields of a draft that stand for a key of a host's entry. */
const FIELDS: Readonly<Record<string, readonly (keyof DraftHost)[]>> = {
  '': ['fe', 'be', 'disks', 'data', 'meta'],
  folders: ['disks', 'data', 'meta'],
  'ports.heartbeat_service_port': ['be_ports_moved'],
  be: ['be'],
};

/** A cluster.yaml with its history, which a person edits. */
export class SimulatedRepository {
  desired: ClusterJson;
  /** Each service that an earlier commit has, and the last one lacks. */
  removed: readonly CompiledHost[] = [];
  readonly #recipe: Recipe;
  readonly #earlier: { readonly draft: Draft; readonly compiled: ClusterJson }[] = [];
  readonly #disksLost: string[] = [];
  #draft: Draft;
  #allowsOutage: boolean;

  constructor(recipe: Recipe) {
    this.#recipe = recipe;
    this.#allowsOutage = recipe.allow_outage;
    this.#draft = drafts(recipe).was;
    this.desired = compiledDraft(this.#draft, recipe);
  }

  get draft(): Draft {
    return this.#draft;
  }

  /** Commits the edits of the day, on top of all repairs so far. */
  changeAgain(): void {
    this.commit(withChange(this.#draft, this.#recipe));
  }

  commit(edited: Draft = this.#draft): void {
    const draft = withoutRefusedCanary(edited);
    this.#earlier.unshift({ draft: this.#draft, compiled: this.desired });
    const isFollower = (host: DraftHost | null | undefined) => host?.fe === 'follower';
    this.#draft = isFollower(draft.hosts[draft.master])
      ? draft
      : { ...draft, master: draft.hosts.findIndex(isFollower) };
    const compiled = compiledDraft(this.#draft, {
      ...this.#recipe,
      allow_outage: this.#allowsOutage,
    });
    this.desired = withDisksLost(compiled, ...this.#disksLost);
    const removed = new Map<string, CompiledHost>();
    for (const host of this.#earlier.flatMap(one =>
      removedServicesByHost(one.compiled, this.desired),
    )) {
      const newer = removed.get(host.address) ?? host;
      const be = [
        ...newer.be,
        ...host.be.filter(one => newer.be.every(({ name }) => name !== one.name)),
      ];
      removed.set(host.address, { ...newer, fe: newer.fe ?? host.fe, be });
    }
    this.removed = [...removed.values()].map(host => this.#withFirstPorts(host));
  }

  /** No deploy changes the ports of a node, so its row has those of its first commit. */
  #withFirstPorts(host: CompiledHost): CompiledHost {
    const versions = this.#earlier.flatMap(({ compiled }) =>
      compiled.hosts.filter(one => one.address === host.address).flatMap(nodeServicesOf),
    );
    const restore = <S extends FeService | BeService>(service: S): S => ({
      ...service,
      ports: (versions.findLast(one => one.name === service.name) ?? service).ports,
    });
    return { ...host, fe: host.fe && restore(host.fe), be: host.be.map(restore) };
  }

  /**
   * Returns a function that makes the edit; null if it would change nothing, or needs a value that nobody has named.
   * @param hasMetadata tells the removed FEs that are worth putting back
   */
  prepare(
    remedy: EditRemedy,
    host: string | null,
    hasMetadata: (address: string) => boolean = () => false,
  ): (() => void) | null {
    if (remedy.edit === 'revert' && remedy.key === 'hosts') {
      const holders = this.removed.filter(({ address, fe }) => fe !== null && hasMetadata(address));
      if (holders.length === 0) return null;
      return () => {
        for (const { address } of holders) this.prepare({ edit: 'revert' }, address)?.();
      };
    }
    if (remedy.edit === 'set' && remedy.key === 'allow_outage') {
      if (this.#allowsOutage) return null;
      return () => {
        this.#allowsOutage = true;
        this.commit();
      };
    }
    if (remedy.edit === 'set' && remedy.key === 'disks_lost') {
      if (host === null || this.#disksLost.includes(host)) return null;
      return () => {
        this.#disksLost.push(host);
        this.commit();
      };
    }
    const edited = () => this.#edited(remedy, indexOf(host ?? ''));
    const draft = edited();
    const compiles = draft.hosts.some(one => one?.fe === 'follower');
    return compiles && !isDeepStrictEqual(draft, this.#draft) ? () => this.commit(edited()) : null;
  }

  #edited(remedy: EditRemedy, at: number): Draft {
    const draft = this.#draft;
    const own = draft.hosts[at] ?? null;
    switch (remedy.edit) {
      case 'add-host':
        return this.#withNewHost(draft, {
          fe: remedy.service === 'starrocks-fe' ? 'follower' : null,
          be: 1,
          be_ports_moved: false,
        });
      case 'remove-host':
        return withHost(draft, at, null);
      case 'replace-host':
        return own === null
          ? draft
          : this.#withNewHost(withHost(draft, at, null), { ...own, maintenance: false });
      case 'revert-commit': {
        const hosts = draft.hosts.map(one => one && withFields(one, {}, ['fe_conf', 'be_conf']));
        return withReleasesOf(drafts(this.#recipe).was, { ...draft, hosts });
      }
      case 'revert-to-deployed':
        return drafts(this.#recipe).was;
      case 'revert':
        return this.#reverted(remedy.key ?? '', at);
      case 'set':
        if (remedy.key === 'starrocks.version' && remedy.value !== undefined)
          return { ...draft, release: (RELEASES as readonly unknown[]).indexOf(remedy.value) };
        if (remedy.key === 'starrocks.canary')
          return withCanary(draft, parse(String(remedy.value)));
        if (remedy.key === 'fe' && own !== null)
          return withHost(draft, at, { ...own, fe: remedy.value as DraftHost['fe'] });
        if (
          remedy.key !== 'maintenance' ||
          own === null ||
          (own.maintenance ?? false) === remedy.value
        )
          return draft;
        return withHost(draft, at, { ...own, maintenance: remedy.value === true });
    }
  }

  /** A new machine has an address that no commit has named. */
  #withNewHost(draft: Draft, host: DraftHost): Draft {
    return withHost(
      draft,
      Math.max(draft.hosts.length, ...this.#earlier.map(one => one.draft.hosts.length)),
      host,
    );
  }

  /** Returns the draft with what the last commit that differs there has for this key. */
  #reverted(key: string, at: number): Draft {
    const draft = this.#draft;
    const own = draft.hosts[at] ?? null;
    const candidates = this.#earlier.map(({ draft: earlier }): Draft => {
      const old = earlier.hosts[at] ?? null;
      if (key === 'starrocks.version') return { ...draft, release: earlier.release };
      if (key === 'starrocks.canary') return { ...draft, ...(draft.canary && { canary: null }) };
      if (key === 'ports') return { ...draft, query_port: earlier.query_port };
      if (key === 'ports.edit_log_port') return { ...draft, edit_log_port: earlier.edit_log_port };
      if (old !== null && own !== null)
        return withHost(draft, at, withFields(own, old, FIELDS[key] ?? []));
      return key === '' && old !== own ? withHost(draft, at, old) : draft;
    });
    const others = candidates.filter(one => !isDeepStrictEqual(one, draft));
    // Nobody undoes the edit of the last hint if there is another choice.
    const isUndoing = (one: Draft) =>
      this.#earlier.length > 1 && isDeepStrictEqual(one, this.#earlier[0]?.draft);
    return others.find(one => !isUndoing(one)) ?? others[0] ?? draft;
  }
}

const withReleasesOf = ({ release, canary }: Draft, draft: Draft): Draft => ({
  ...draft,
  release,
  ...(canary !== undefined && { canary }),
});

const withCanary = (draft: Draft, { version, hosts }: Canary): Draft => ({
  ...draft,
  canary: (RELEASES as readonly string[]).indexOf(version),
  hosts: draft.hosts.map((host, at) => {
    const marks = hosts.map(indexOf).includes(at) ? ({ isCanary: true } as const) : {};
    return host && withFields(host, marks, ['isCanary']);
  }),
});

const withHost = (draft: Draft, at: number, host: DraftHost | null): Draft => ({
  ...draft,
  hosts: Array.from({ length: Math.max(draft.hosts.length, at + 1) }, (_, index) =>
    index === at ? host : (draft.hosts[index] ?? null),
  ),
});

const withFields = (
  host: DraftHost,
  from: Partial<DraftHost>,
  fields: readonly string[],
): DraftHost =>
  Object.fromEntries([
    ...Object.entries(host).filter(([name]) => !fields.includes(name)),
    ...Object.entries(from).filter(([name]) => fields.includes(name)),
  ]) as DraftHost;
