import { assert, type Slot } from "../../../base/index.ts";
import type { Libraries, LibraryStore } from "../../commands/index.ts";
import type { CommandState } from "./command-state.ts";

type State = Pick<CommandState, "context" | "ownership" | "libraries">;

/** What the commands of a shard see of its function libraries. */
export class ShardLibraries implements LibraryStore {
  readonly #state: () => State;

  constructor(state: () => State) {
    this.#state = state;
  }

  /**
   * Escalates the command if this shard's copy of the libraries may be outdated, which happens in two cases. The shard
   * has prepared a change that clients may already know of. Or it no longer owns the slot, and a shard without slots
   * gets no changes.
   */
  read(slot: Slot): Libraries | undefined {
    const { context, ownership, libraries } = this.#state();
    if (ownership.excludes(slot) && context.escalate()) return undefined;
    const isLocked = context.locks?.blocksLibraries() === true;
    return isLocked && context.escalateForLock() ? undefined : libraries.current.libraries;
  }

  readToReplace(): undefined {
    this.#state().context.escalate();
    return undefined;
  }

  replace(): never {
    assert(false, "only the coordinator changes libraries");
  }
}
