import { haproxyServices, keepalivedServices } from '../clients/proxy-services.ts';
import type { ServiceName } from '../contract/cluster-json.ts';
import type { Host } from '../model/cluster.ts';
import { monitoringServices } from '../monitoring/containers.ts';
import { composeServices, composeText } from './compose.ts';
import { mountedFileDigest } from './legacy-digests.ts';
import { sha256 } from './sha256.ts';

export interface RenderedComposeFile {
  readonly text: string;
  /** Each Compose service as JSON, without the label for its digest. */
  readonly services: readonly { readonly name: ServiceName; readonly definitionJson: string }[];
}

/** Renders each distinct docker-compose.yml once and hashes each text once, because thousands of hosts share a few. */
export class RenderCache {
  readonly #composeFilesByShape = new Map<string, RenderedComposeFile>();
  readonly #digestsByText = new Map<string, string>();
  readonly #textsByKindAndKey = new Map<string, Map<string, string>>();

  shape(host: Host): RenderedComposeFile {
    const services = [
      ...composeServices(host),
      ...monitoringServices(host),
      ...haproxyServices(host),
      ...keepalivedServices(host),
    ];

    return getOrCreate(this.#composeFilesByShape, JSON.stringify(services), () => ({
      text: composeText(services),
      services: services.map(([name, service]) => ({ name, definitionJson: composeServiceJson(service) })),
    }));
  }

  /**
   * Returns the digest of a text. Use it only for texts that many hosts share, because it keeps every text in memory.
   */
  sha256(text: string): string {
    return getOrCreate(this.#digestsByText, text, () => sha256(text));
  }

  fileDigest(path: string, text: string): string {
    return this.once(`digest of ${path}`, text, () => mountedFileDigest(path, text));
  }

  /**
   * Returns the cached text for this key, and calls `make` only the first time.
   * @param kind names the kind of text
   * @param key must cover everything that a text of this kind depends on
   */
  once(kind: string, key: string, make: () => string): string {
    const textsByKey = getOrCreate(this.#textsByKindAndKey, kind, () => new Map<string, string>());
    return getOrCreate(textsByKey, key, make);
  }
}

/** Returns a Compose service as JSON for hashing. It omits the digest label, because a digest cannot cover itself. */
export const composeServiceJson = (service: object): string =>
  JSON.stringify(service, (key, value) => (key === 'starrocks-ha.digest' ? undefined : value));

/** Returns the value of a key, and makes it if the map has none. */
export function getOrCreate<T>(map: Map<string, T>, key: string, make: () => T): T {
  const existing = map.get(key);
  if (existing !== undefined) return existing;

  const created = make();
  map.set(key, created);
  return created;
}
