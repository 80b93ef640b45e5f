/** The facts from which the defaults of a node follow. */
export interface DefaultSources {
  /** The release that the node runs. */
  readonly release: string;
  /** The defaults that the node itself reports, by name. They outrank those of its release. */
  readonly shownDefaults?: ReadonlyMap<string, string>;
}

/** The sources of the nodes whose answers are not what the tables say of their declared release, by node key. */
export type DefaultSourcesByNode = Readonly<Record<string, DefaultSources>>;
