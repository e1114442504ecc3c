import type { RowToFetch } from "../../storage/store/index.ts";
import { type KeysToList } from "./keyspace/listed-slots.ts";

/** The next command needs data that is not in memory. The caller must provide all of it, and then call again. */
export interface CacheMiss {
  readonly kind: "cacheMiss";
  /** The rows to fetch, if any. They must stay pinned until the command is done. */
  readonly rows: readonly RowToFetch[];
  /**
   * Set if the command needs a list of keys, as KEYS and SCAN in a transaction do. The caller must read
   * the keys, and pass them to `StateMachine.provideKeyList`.
   */
  readonly keysToList: KeysToList | undefined;
  /** The entry has further commands. */
  readonly hasSuccessors?: boolean;
}

/** The next commands name keys that are not in memory. The caller should fetch these rows before it calls again. */
interface ColdKeys {
  readonly kind: "coldKeys";
  readonly rows: readonly RowToFetch[];
}

/** The whole entry has been applied. */
export const ENTRY_APPLIED = { kind: "applied" } as const;
/** The time slice has ended between two commands. The caller must call again later. */
export const YIELDED = { kind: "yielded" } as const;
/** The time slice has ended inside a command, such as a long EXEC. The caller must call again later. */
export const SUSPENDED = { kind: "suspended" } as const;

/** Why `StateMachine.apply` has returned. Only a cache miss allocates a result. */
export type ApplyResult = typeof ENTRY_APPLIED | typeof YIELDED | typeof SUSPENDED | CacheMiss | ColdKeys;
