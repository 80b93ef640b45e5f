/*
 * A node reads its secrets from state/NODE/secrets, as lines NAME=value. After a change, one more line lists the replaced
 * values, newest first, in format 1: `STARROCKS_HA_REPLACED_1=VARIABLE:SALT:HASH …`. VARIABLE is the environment variable
 * that brought the newer value, so a commit that has named another variable can be reverted.
 */

import { shellQuote } from '#compiler/base/shell-words.ts';
import type { CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../../base/error.ts';
import { newSalt, REMEMBERED_SECRETS, slowHash } from '../../../base/safe-text/secret-hash.ts';
import { nodeServicesOf } from '../../../planner/world/nodes/placement.ts';
import { nodeKey } from '../../../planner/world/world.ts';
import type { MachineConnections } from '../session/connections.ts';

const REPLACED = 'STARROCKS_HA_REPLACED_1';

/** The lines of a node's file, by name. */
export type SecretsFile = ReadonlyMap<string, string>;

/** An entry of a node's `fe_secrets` or `be_secrets`. */
interface DeclaredSecret {
  /** `address/service` */
  readonly node: string;
  /** Its name in the node's file. */
  readonly name: string;
  /** The environment variable from which a run reads it. */
  readonly variable: string;
}

export const declaredSecretsOf = (host: CompiledHost): DeclaredSecret[] =>
  nodeServicesOf(host).flatMap(({ name: service, secrets = {} }) =>
    Object.entries(secrets).map(([name, variable]) => ({
      node: nodeKey(host.address, service),
      name,
      variable,
    })),
  );

/** Prints one line for each service. A node that is new has no file yet. */
const READ_SCRIPT = `dir=$1; shift
for service; do
  file=$dir/state/\${service#starrocks-}/secrets
  printf '\\nsecrets %s ' "$service"
  [ ! -r "$file" ] || base64 -w 0 "$file" || exit 1
done
echo`;

/** Returns the files of a machine's nodes, by `address/service`. @throws DeployError if it cannot tell */
export async function readSecretsFiles(
  connections: Pick<MachineConnections, 'exec'>,
  host: CompiledHost,
): Promise<Map<string, SecretsFile>> {
  const services = nodeServicesOf(host).map(({ name }) => name);
  const command = ['sh', '-c', READ_SCRIPT, 'sh', host.deploy_dir, ...services]
    .map(shellQuote)
    .join(' ');
  const { stdout, exitCode } = await connections.exec(host, command);

  const fileOf = (service: ServiceName): SecretsFile => {
    const [, encoded] = new RegExp(`^secrets ${service} (\\S*)$`, 'm').exec(stdout) ?? [];
    if (exitCode !== 0 || encoded === undefined) throw unreadError(host);

    const lines = Buffer.from(encoded, 'base64')
      .toString()
      .matchAll(/(\w+)=([^\n]*)/g);
    return new Map([...lines].map(([, name = '', value = '']) => [name, value]));
  };
  return new Map(services.map(service => [nodeKey(host.address, service), fileOf(service)]));
}

const unreadError = ({ address, deploy_dir }: CompiledHost): DeployError =>
  new DeployError({
    code: 'E_OBSERVE',
    host: address,
    message: `${address} could not read the secrets of its nodes.`,
    hint: `Run this again. If it fails again, check ${deploy_dir}/state/*/secrets there, and delete a file that is damaged.`,
  });

/** Environment variables, by what the start of some nodes does with their secrets. */
export interface SecretChanges {
  readonly changed: readonly string[];
  /** The run's value has been replaced, so the nodes keep a newer one. */
  readonly outdated: readonly string[];
  /** The run's value is new to the cluster. */
  readonly fresh: readonly string[];
  /** The run lacks the variable, which only a run that changes nothing may. */
  readonly unknown: readonly string[];
}

/**
 * Chooses the secrets with which each node starts. They are one set, such as a user and its password. A node gets all
 * values of the run, unless an earlier run has replaced one of them. Then it keeps all of its own.
 */
export class NodeSecrets {
  readonly #declared: readonly DeclaredSecret[];
  readonly #given: Readonly<Record<string, string>>;
  readonly #policy: 'keep newer' | 'revert';
  readonly #filesByNode = new Map<string, SecretsFile>();
  readonly #nodesWithEarlierSettings = new Set<string>();
  /** All nodes of a run share the salt, or a later run would compute a slow hash for each of them. */
  readonly #salt = newSalt();

  /** @param given the run's values, by environment variable */
  constructor(
    hosts: readonly CompiledHost[],
    given: Readonly<Record<string, string>>,
    policy: 'keep newer' | 'revert',
  ) {
    this.#declared = hosts.flatMap(declaredSecretsOf);
    this.#given = given;
    this.#policy = policy;
  }

  /** Takes the files as they are before the run's changes. */
  addFiles(filesByNode: ReadonlyMap<string, SecretsFile>): void {
    for (const [node, file] of filesByNode) this.#filesByNode.set(node, file);
  }

  /** Lets these nodes keep their secrets when they start in the container that they have. */
  keepFilesOf(nodes: readonly string[]): void {
    for (const node of nodes) this.#nodesWithEarlierSettings.add(node);
  }

  keepsFileAtRestart(node: string): boolean {
    return this.#nodesWithEarlierSettings.has(node);
  }

  /** Returns the file that a node had before the run's changes; undefined if it was not read. */
  storedFileOf(node: string): SecretsFile | undefined {
    return this.#filesByNode.get(node);
  }

  /** Returns the file with which a node starts; it is empty for a node without secrets. */
  fileFor(node: string): SecretsFile {
    const secrets = this.#secretsOf(node);
    const file = new Map(secrets.map(secret => [secret.name, this.#chosenValue(secret)]));

    const byVariable = Map.groupBy(secrets, ({ variable }) => variable);
    const replaced = [...byVariable.values()].flatMap(([secret]) =>
      this.#replacedAfterStart(secret),
    );
    return replaced.length === 0 ? file : file.set(REPLACED, replaced.join(' '));
  }

  /** Like `fileFor`, for a container of an earlier definition. It still reads the secrets that cluster.yaml has dropped. */
  fileForEarlierDefinition(node: string): SecretsFile {
    return new Map([...(this.#filesByNode.get(node) ?? []), ...this.fileFor(node)]);
  }

  changesAtStartOf(nodes: ReadonlySet<string>): SecretChanges {
    const starting = this.#declared.filter(({ node }) => nodes.has(node));
    const variablesOf = (isMeant: (secret: DeclaredSecret) => boolean): string[] =>
      [...new Set(starting.filter(isMeant).map(({ variable }) => variable))].sort();
    const hasValue = (secret: DeclaredSecret): boolean =>
      this.#ofSameVariable(secret).some(peer => this.#storedValue(peer) !== undefined);

    return {
      changed: variablesOf(
        secret => secret.variable in this.#given && this.#valuesReplacedAtStart(secret).length > 0,
      ),
      outdated: variablesOf(secret => this.#isOutdated(secret)),
      fresh: variablesOf(secret => this.#isFresh(secret)),
      unknown: variablesOf(
        secret => hasValue(secret) && this.#given[secret.variable] === undefined,
      ),
    };
  }

  #secretsOf(node: string): DeclaredSecret[] {
    return this.#declared.filter(secret => secret.node === node);
  }

  #ofSameVariable({ variable }: DeclaredSecret): DeclaredSecret[] {
    return this.#declared.filter(peer => peer.variable === variable);
  }

  #storedValue({ node, name }: DeclaredSecret): string | undefined {
    return this.#filesByNode.get(node)?.get(name);
  }

  #replacedValues({ node, variable }: DeclaredSecret): string[] {
    const entries = this.#filesByNode.get(node)?.get(REPLACED)?.split(' ') ?? [];
    return entries.filter(entry => entry.startsWith(`${variable}:`));
  }

  /** Finds a node on which this value has been replaced. A node that is new learns that only from the others. */
  #holderOfNewerValue(secret: DeclaredSecret, value: string): DeclaredSecret | undefined {
    return this.#ofSameVariable(secret).find(
      peer =>
        this.#storedValue(peer) !== undefined &&
        this.#replacedValues(peer).some(entry => standsFor(entry, value)),
    );
  }

  /** Whether the run would give the node a value that it does not have, and that an earlier run has replaced. */
  #isOutdated(secret: DeclaredSecret): boolean {
    const given = this.#given[secret.variable];
    if (given === undefined || given === this.#storedValue(secret) || this.#policy === 'revert')
      return false;

    return this.#holderOfNewerValue(secret, given) !== undefined;
  }

  /** Returns the secrets whose stored values this one follows: its own, or for a new node those of all nodes. */
  #predecessorsOf(secret: DeclaredSecret): DeclaredSecret[] {
    return this.#storedValue(secret) === undefined ? this.#ofSameVariable(secret) : [secret];
  }

  /** Returns the values that the node's start replaces; [] if a predecessor already has the chosen value. */
  #valuesReplacedAtStart(secret: DeclaredSecret): string[] {
    const values = new Set(
      this.#predecessorsOf(secret).flatMap(peer => this.#storedValue(peer) ?? []),
    );
    return values.size === 0 || values.has(this.#chosenValue(secret)) ? [] : [...values];
  }

  #isFresh(secret: DeclaredSecret): boolean {
    const given = this.#given[secret.variable];
    if (given === undefined || this.#isOutdated(secret)) return false;

    return this.#predecessorsOf(secret).every(peer => this.#storedValue(peer) !== given);
  }

  #chosenValue(secret: DeclaredSecret): string {
    const given = this.#given[secret.variable];
    const outdated = this.#secretsOf(secret.node).find(sibling => this.#isOutdated(sibling));
    if (outdated === undefined) return given ?? this.#storedValue(secret) ?? '';

    // A new node takes its whole set from one other node, because the nodes may be in the middle of a change.
    const holder = this.#holderOfNewerValue(outdated, this.#given[outdated.variable] ?? '');
    const ofHolder = this.#ofSameVariable(secret).find(({ node }) => node === holder?.node);
    const sources = [secret, ofHolder, this.#holderOfNewerValue(secret, given ?? '')].filter(
      source => source !== undefined,
    );
    return (
      sources.map(source => this.#storedValue(source)).find(value => value !== undefined) ??
      given ??
      ''
    );
  }

  /** Returns the list of replaced values for a node's new file. */
  #replacedAfterStart(secret: DeclaredSecret): string[] {
    const chosen = this.#chosenValue(secret);
    const predecessors = this.#predecessorsOf(secret);

    // A node that keeps its value keeps its list. A new node takes over the list of another, so that the list outlives
    // the machines. If no other node has its value yet, it replaces theirs.
    const alike = predecessors.find(peer => this.#storedValue(peer) === chosen);
    if (alike !== undefined) return this.#replacedValues(alike);

    const entries = [
      ...this.#valuesReplacedAtStart(secret).map(
        value => `${secret.variable}:${this.#salt}:${slowHash(value, this.#salt)}`,
      ),
      ...predecessors
        .flatMap(peer => this.#replacedValues(peer))
        .filter(entry => !standsFor(entry, chosen)),
    ];
    return [...new Set(entries)].slice(0, REMEMBERED_SECRETS);
  }
}

function standsFor(entry: string, value: string): boolean {
  const [, salt = '', hash] = entry.split(':');
  return slowHash(value, salt) === hash;
}
