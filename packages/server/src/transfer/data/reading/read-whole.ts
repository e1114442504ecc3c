import { RespError } from "@sherd/client";
import type { ValueType } from "../../../core/rdb/index.ts";
import { type Command, firstError, isTooLarge, showsChange } from "../store/replies.ts";
import { filled, type Item } from "../values/value.ts";
import { type Attempt, addChecked, type KeyReplies, type Source } from "./source.ts";

/* Helpers for the `readWhole` of each type. */

/**
 * Runs the reads atomically. Returns their replies if all succeeded, and otherwise the outcome of the failed attempt.
 */
export async function readAtomically(
  source: Source,
  key: Uint8Array,
  reads: readonly Command[],
): Promise<KeyReplies | Attempt> {
  const result = await source.readAtomically([key], () => reads);
  if (result === "changed") return { status: "changed" };
  const found = result instanceof RespError ? undefined : (result[0] as KeyReplies);
  if (found?.exists === false) return { status: "gone" };
  const error = found === undefined ? (result as RespError) : firstError(found.replies);
  if (error === undefined) return found as KeyReplies;
  if (showsChange(error)) return { status: "changed" };
  // Redis 5 has no XINFO STREAM FULL.
  if (isTooLarge(error) || /syntax error|wrong number of arguments/i.test(error.message))
    return { status: "too-large" };
  throw source.store.failure("reading", key, error);
}

export async function attemptOf(
  type: ValueType,
  expiresAtMs: number | undefined,
  fill: (add: (item: Item) => void) => Promise<void> | void,
): Promise<Attempt> {
  const value = await filled(type, (empty) => fill((item) => addChecked(empty, item)));
  // A hash whose fields have all expired may exist a little longer.
  return value.chunkCount === 0 ? { status: "gone" } : { status: "read", value, expiresAtMs };
}

export const collected = (type: ValueType, items: readonly Item[], expiresAtMs: number | undefined): Promise<Attempt> =>
  attemptOf(type, expiresAtMs, (add) => items.forEach(add));
