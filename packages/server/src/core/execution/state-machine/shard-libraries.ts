import { assert, type Slot } from "../../base/index.ts";
import type { Libraries, LibraryStore } from "../commands/index.ts";
import type { CommandState } from "./command-state.ts";

type State = Pick<CommandState, "context" | "ownership" | "libraries">;

/** What the commands of a shard see of its function libraries. */
export class ShardLibraries implements LibraryStore {
  readonly #state: () => State;

  constructor(state: () => State) {
    this.#state = state;
  }

  /**
   * Clients may already know of a change that the shard has only prepared. And a shard without slots gets no changes,
   * so a command that has reached a slot's former owner must not use its libraries.
   */
  read(slot: Slot): Libraries | undefined {
    const { context, ownership, libraries } = this.#state();
    const mayBeOutdated = ownership.excludes(slot) || context.locks?.blocksLibraries() === true;
    return mayBeOutdated && context.escalate() ? undefined : libraries.current.libraries;
  }

  readToReplace(): undefined {
    this.#state().context.escalate();
    return undefined;
  }

  replace(): never {
    assert(false, "only the coordinator changes libraries");
  }
}
