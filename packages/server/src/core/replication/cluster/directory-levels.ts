import { isServedLevel, LEVEL_1, LEVEL_NEWEST, type Level, type NodeId } from "../../base/index.ts";

/** The format levels that are recorded in a data directory. Recording a level there is called marking the directory. */
export interface RecordedLevels {
  /** The level of the directory itself. Versions that do not support this level refuse to open the directory. */
  readonly directoryLevel: Level;
  /** The lowest level that a peer must support in order to connect. It is never above `directoryLevel`. */
  readonly minPeerLevel: Level;
  /** Nodes that were declared dead when `minPeerLevel` was raised. The upgrade does not wait for them. */
  readonly deadNodes: readonly NodeId[];
  /** The newest level of the version that created the directory. Versions before level 3 did not record it. */
  readonly createdLevel?: Level | undefined;
}

/** The format levels that nodes periodically report to each other. */
export interface NodeLevels extends RecordedLevels {
  /** The highest level that the node supports. */
  readonly newest: Level;
  /** The highest level in effect in any group on the node. */
  readonly inForce: Level;
}

/** The levels of a new directory. It requires no level of its peers before it knows that of its cluster. */
export const NEW_DIRECTORY: RecordedLevels = {
  directoryLevel: LEVEL_NEWEST,
  minPeerLevel: LEVEL_1,
  deadNodes: [],
  createdLevel: LEVEL_NEWEST,
};

/**
 * The format levels of this node's data directory. They never decrease, and a change is durable before it becomes
 * visible.
 */
export class DirectoryLevels {
  /** The highest level that this node supports. */
  readonly newest: Level;
  readonly #save: (recorded: RecordedLevels) => void;
  #recorded: RecordedLevels;

  /** `save` must not return before the levels are durable. */
  constructor(recorded: RecordedLevels, save: (recorded: RecordedLevels) => void, newest: Level = LEVEL_NEWEST) {
    this.newest = newest;
    this.#recorded = recorded;
    this.#save = save;
  }

  get recorded(): RecordedLevels {
    return this.#recorded;
  }

  /** The lowest format level that a peer must support in order to connect. */
  get minPeerLevel(): Level {
    return this.#recorded.minPeerLevel;
  }

  /**
   * True while the directory or its cluster has a level that is not served. A node that was added to a cluster before its
   * upgrade was finished has a newer directory than the cluster. A new directory does not know its cluster's level yet.
   */
  get isOld(): boolean {
    const { directoryLevel, minPeerLevel } = this.#recorded;
    return !isServedLevel(minPeerLevel === LEVEL_1 ? directoryLevel : minPeerLevel);
  }

  /**
   * Raises the required level to `minPeerLevel`: peers that do not support it are refused, and this node cannot be
   * downgraded below it.
   */
  raise(minPeerLevel: Level, deadNodes: readonly NodeId[]): void {
    const current = this.#recorded;
    // A peer that requires an unsupported level refuses this node itself. A peer that requires a lower level is out of
    // date.
    if (minPeerLevel < current.minPeerLevel || minPeerLevel > this.newest) return;
    const known = minPeerLevel === current.minPeerLevel ? current.deadNodes : [];
    const dead = new Set([...known, ...deadNodes]);
    if (minPeerLevel === current.minPeerLevel && dead.size === known.length) return;
    const next = {
      ...current,
      directoryLevel: Math.max(current.directoryLevel, minPeerLevel),
      minPeerLevel,
      deadNodes: [...dead],
    };
    this.#save(next);
    this.#recorded = next;
  }
}
