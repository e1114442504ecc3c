/** Deleting by pattern. Only the preview uses the pattern: the deletion gets the names that the preview has found. */
import { latin1, latin1Bytes } from "./bytes.ts";
import { type Caller, isDenial, SEARCH_COUNT, scanOnce } from "./commands.ts";
import { hasKey } from "./keys.ts";
import { nameOf, patternOf } from "./patterns.ts";

const LIMITS = { keys: 1_000_000, bytes: 64 * 1024 * 1024 };
/** This many commands are in flight, so at most this many keys are deleted after a request to stop. */
const BATCH_KEYS = 200;

export interface Selection {
  readonly search: string;
  /** An empty type selects all types. */
  readonly type: string;
}

export interface DeletionPreview {
  /** The database in which the names were found. */
  readonly database: Caller;
  /** Decoded as latin1, which takes less memory than an array for each. */
  readonly names: readonly string[];
  /** False if more keys match than a preview can hold. */
  readonly isComplete: boolean;
}

export async function previewDeletion(
  database: Caller,
  { search, type }: Selection,
  onProgress: (found: number, cursor: string) => void,
  limits: typeof LIMITS = LIMITS,
): Promise<DeletionPreview> {
  if (search === "") throw new Error("Enter a prefix or a pattern. The pattern * matches all keys.");
  const options = ["MATCH", patternOf(search), ...(type === "" ? [] : ["TYPE", type]), "COUNT", `${SEARCH_COUNT}`];
  // The key with exactly this name comes first, so that the user sees it in the preview.
  const exact = nameOf(search);
  const names = new Set((await hasKey(database, exact, type)) ? [latin1(exact)] : []);
  let [cursor, bytes] = ["0", names.size * exact.length];
  do {
    const [next, found] = await scanOnce(database, cursor, options);
    for (const name of found) {
      if (names.has(name)) continue;
      bytes += name.length;
      if (names.size === limits.keys || bytes > limits.bytes) return { database, names: [...names], isComplete: false };
      names.add(name);
    }
    cursor = next;
    onProgress(names.size, cursor);
  } while (cursor !== "0");
  return { database, names: [...names], isComplete: true };
}

export interface DeletionCounts {
  readonly deleted: number;
  /** The keys that no longer existed. */
  readonly missing: number;
  /** The keys that the user may not delete. */
  readonly denied: number;
}

export const NOTHING_DELETED: DeletionCounts = { deleted: 0, missing: 0, denied: 0 };

/** Each key has its own command, because one command for several shards would be a transaction across them. */
export async function deletePreviewed(
  { database, names }: DeletionPreview,
  stop: AbortSignal,
  onProgress: (counts: DeletionCounts) => void,
): Promise<void> {
  const counts = { ...NOTHING_DELETED };
  for (let at = 0; at < names.length && !stop.aborted; at += BATCH_KEYS) {
    const calls = names.slice(at, at + BATCH_KEYS).map((name) => database.call(["UNLINK", latin1Bytes(name)]));
    let failure: Error | undefined;
    for (const result of await Promise.allSettled(calls)) {
      if (result.status === "fulfilled") counts[result.value === 1 ? "deleted" : "missing"] += 1;
      else if (isDenial(result.reason)) counts.denied += 1;
      else failure ??= result.reason as Error;
    }
    onProgress({ ...counts });
    if (failure !== undefined) throw failure;
  }
}
