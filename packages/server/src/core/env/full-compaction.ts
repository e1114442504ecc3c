/** The progress of the compaction of all of a node's SSTables, which an operator requests. */
export interface FullCompactionStatus {
  /**
   * `none`: there has been none since the node started. `waiting`: the remaining tables wait until an engine snapshot
   * is closed, or a corruption has been handled. `ended`: every table is done or is counted as left out.
   */
  readonly state: "none" | "running" | "waiting" | "stopped" | "ended";
  /** The number of tables at the start. */
  readonly tables: number;
  readonly tablesDone: number;
  /** These two count the tables that are left out. */
  readonly tablesWithoutSpace: number;
  readonly corruptTables: number;
  /** The size of all tables at the start, and after the latest step. */
  readonly bytesBefore: number;
  readonly bytes: number;
}

/** `start` has no effect during a compaction, and `stop` has none outside of one. */
export type FullCompactionAction = "start" | "status" | "stop";

/** `done` gets the status after the action. */
export type FullCompactionControl = (
  action: FullCompactionAction,
  done: (status: FullCompactionStatus) => void,
) => void;

export const isCompacting = ({ state }: FullCompactionStatus): boolean => state === "running" || state === "waiting";
