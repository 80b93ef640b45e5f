/** The node that a gate is about, by its `nodeKey`. */
export interface GateNode {
  readonly node: string;
}

/** The nodes that a gate is about, by their `nodeKey`. */
export interface GateNodes {
  readonly nodes: readonly string[];
}
