export interface SurveyAccess {
  readonly host: string;
  readonly query_port: number;
  readonly user: string;
  readonly password: string | null;
}

/** Limits on the load that one survey puts on a cluster, however big that is. */
export interface SurveyLimits {
  /** For everything together, in milliseconds. */
  readonly time: number;
  /** For each statement, in milliseconds. */
  readonly statement: number;
  /** FEs that are asked for their settings. */
  readonly frontends: number;
  /** BEs that are asked for their disks, the fullest first. */
  readonly backends: number;
  /** Tables that are listed by name. */
  readonly tables: number;
  /** Rows of BE settings. */
  readonly settings: number;
  /** Tablets are counted only up to this number of replicas, because SHOW PROC '/statistic' walks over all of them. */
  readonly replicas: number;
}
