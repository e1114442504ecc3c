import { LEVEL_1, LEVEL_NEWEST, type Level, type NodeId } from "../../base/index.ts";

/** The format levels that are recorded in a data directory. Recording a level there is called marking the directory. */
export interface LevelMarks {
  /** The level of the directory itself. Versions that do not support this level refuse to open the directory. */
  readonly marked: Level;
  /** The lowest level that a peer must support in order to connect. It is never above `marked`. */
  readonly least: Level;
  /** Nodes that were declared dead when `least` was raised. The upgrade does not wait for them. */
  readonly without: readonly NodeId[];
  /** The newest level of the version that created the directory. Versions before level 3 did not record it. */
  readonly created?: Level | undefined;
}

/** The format levels that nodes periodically report to each other. */
export interface NodeLevels extends LevelMarks {
  /** The highest level that the node supports. */
  readonly newest: Level;
  /** The highest level in effect in any group on the node. */
  readonly inForce: Level;
}

/** The marks of a directory that release 0.1.0 created and can still open. */
export const FIRST_MARKS: LevelMarks = { marked: LEVEL_1, least: LEVEL_1, without: [] };
/**
 * The marks of a new directory. Other nodes of its cluster may run release 0.1.0, so peers of any level are accepted.
 */
export const NEW_MARKS: LevelMarks = { ...FIRST_MARKS, marked: LEVEL_NEWEST, created: LEVEL_NEWEST };

/**
 * The format levels of this node's data directory. They never decrease, and a change is durable before it becomes
 * visible.
 */
export class DirectoryLevels {
  /** The highest level that this node supports. */
  readonly newest: Level;
  readonly #save: (marks: LevelMarks) => void;
  #marks: LevelMarks;

  /** `save` must not return before the marks are durable. */
  constructor(marks: LevelMarks, save: (marks: LevelMarks) => void, newest: Level = LEVEL_NEWEST) {
    this.newest = newest;
    this.#marks = marks;
    this.#save = save;
  }

  get marks(): LevelMarks {
    return this.#marks;
  }

  /** The lowest format level that a peer must support in order to connect. */
  get minPeerLevel(): Level {
    return this.#marks.least;
  }

  /**
   * Raises the required level to `least`: peers that do not support it are refused, and this node cannot be downgraded
   * below it.
   */
  raise(least: Level, without: readonly NodeId[]): void {
    const current = this.#marks;
    // A peer that requires an unsupported level refuses this node itself. A peer that requires a lower level is out of
    // date.
    if (least < current.least || least > this.newest) return;
    const known = least === current.least ? current.without : [];
    const dead = new Set([...known, ...without]);
    if (least === current.least && dead.size === known.length) return;
    const next = { ...current, marked: Math.max(current.marked, least), least, without: [...dead] };
    this.#save(next);
    this.#marks = next;
  }
}
