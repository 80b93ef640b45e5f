/** Effects of an edit on a running cluster, in the words of the documentation. */
const EDIT_CLAUSES = {
  none: 'changes nothing on the machines',
  live: 'is applied by SQL, and nothing restarts',
  refresh: 'replaces files, and nothing restarts',
  restart: 'restarts',
  rolling: 'rolls through',
  tools: 'restarts only what watches the cluster',
  proxy: 'restarts only the proxies of clients, one by one',
  membership: 'lets nodes join or leave',
  immutable: 'is refused',
} as const;

export type EditClass = keyof typeof EDIT_CLAUSES;

/** `x-edit` as cluster.schema.json has it, beside every key that holds a value. */
export interface EditAnnotation {
  readonly class: string;
  readonly services?: readonly string[];
  readonly shares?: boolean;
  readonly note?: string;
}

export interface EditEffect {
  readonly class: EditClass;
  /** The services whose containers the deploy recreates; only `restart` and `rolling` have them. */
  readonly services: 'FE' | 'BE' | 'BE and FE' | null;
  /** True if the edit divides the memory of a machine anew: its other services restart too if their share changes. */
  readonly shares: boolean;
  /** Further facts, in sentences; for `immutable`, the steps to take instead. */
  readonly note: string | null;
}

/**
 * Checks an `x-edit` of the schema.
 * @throws if the class is unknown, the services do not fit the class, or `immutable` has no note
 */
export function readEditEffect(written: EditAnnotation): EditEffect {
  const { class: name, note = null, shares = false } = written;
  if (!isEditClass(name)) throw new Error(`x-edit: there is no class ${name}`);
  const services = written.services === undefined ? null : servicesOf(written.services);
  if ((services !== null) !== (name === 'restart' || name === 'rolling')) {
    throw new Error(`x-edit: ${name} ${services === null ? 'lacks' : 'has'} services`);
  }
  if (name === 'immutable' && note === null) throw new Error('x-edit: immutable does not say what to do instead');
  return { class: name, services, shares, note };
}

const isEditClass = (name: string): name is EditClass => Object.hasOwn(EDIT_CLAUSES, name);

function servicesOf(written: readonly string[]): EditEffect['services'] {
  const name = written.join(' and ');
  if (name === 'FE' || name === 'BE' || name === 'BE and FE') return name;
  throw new Error(`x-edit: services are BE, FE, or BE and FE, not ${name}`);
}

const RESTARTS = {
  FE: 'FEs, one by one',
  BE: 'BEs, as replicas allow',
  'BE and FE': 'BEs as replicas allow, then FEs one by one',
} as const;

const ROLLS = { FE: 'the FEs', BE: 'the BEs', 'BE and FE': 'all nodes, role by role' } as const;

/** Returns the end of a sentence that begins with `A change later`, with its full stop. */
export function describeEditEffect(edit: EditEffect): string {
  const { services, shares, note } = edit;
  const what = services === null ? '' : ` ${(edit.class === 'rolling' ? ROLLS : RESTARTS)[services]}`;
  const others = shares ? '; services of the same machine whose memory it changes restart too' : '';
  return `${EDIT_CLAUSES[edit.class]}${what}${others}.${note === null ? '' : ` ${note}`}`;
}
