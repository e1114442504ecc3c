/* The commands that give keys their old state inside a transaction. */

import { RespError, type RespValue } from "@sherd/client";
import * as data from "../data/index.ts";
import { STAGING_TTL_MS } from "../data/limits.ts";
import { TRANSFER_TYPES } from "../data/types/table.ts";
import { smallValueOf } from "../data/values/small-values.ts";
import { restoreCommand, setCommand } from "../data/writing/create-command.ts";
import { storeStaged } from "../data/writing/staging.ts";
import type { Difference } from "./differences.ts";

/** A larger value is staged, so that a transaction of 128 keys stays small. */
const INLINE_BYTES_MAX: number = 64 * 1024;

export interface Change extends data.KeyName {
  old: Difference["old"];
  /** The key under which the old value waits for its RENAME. */
  staged?: Uint8Array | undefined;
  /** How the value is sent. It becomes "staged" once the cluster has refused the other way. */
  form: "small" | "command" | "staged";
  /** The encoded small value, or the command. */
  readonly words: data.Command;
  /** A transaction with this key has been sent, and may have taken effect. */
  isInDoubt?: boolean;
}

export const bytesOf = ({ old }: Pick<Change, "old">): number =>
  old?.value instanceof data.ChunkedValue ? old.value.bytes : (old?.value.length ?? 0);

export function changeOf({ database, key, old }: Difference): Change {
  if (old === undefined) return { database, key, old, form: "command", words: ["DEL", key] };
  const small = smallValueOf(old);
  if (small !== undefined) return { database, key, old, form: "small", words: [key, small] };
  const { value } = old;
  const isInline = bytesOf({ old }) <= INLINE_BYTES_MAX;
  const command =
    isInline && (value instanceof data.ChunkedValue ? restoreCommand(old, value, true) : setCommand(old, value, true));
  return command
    ? { database, key, old, form: "command", words: command }
    : { database, key, old, form: "staged", words: [] };
}

/** Builds the old value under the key `name`. Returns why that is impossible, if it is. */
export async function stage(
  change: Change,
  name: Uint8Array,
  { source, nowMs, cutoffMs }: { readonly source: data.Source; readonly nowMs: number; readonly cutoffMs: number },
): Promise<string | undefined> {
  const { store } = source;
  const record = { ...(change.old as data.DataRecord), key: name, expiresAtMs: nowMs + stagingMsOf(change) };
  const { value } = record;
  if (value instanceof data.ChunkedValue) {
    const reason = await TRANSFER_TYPES[value.type].whyUnstorable?.(value, source, change.key);
    if (reason !== undefined) return reason;
    // If all fields of a hash have just expired, the staging key is missing. The repeated undo then deletes the key.
    const write = { store, record, value, replaces: true, cutoffMs: () => cutoffMs, onCommit: () => {} };
    if ((await storeStaged(write)) === "expired")
      return "it expired while it was being restored; run the command again";
  } else {
    const reply = await store.call(name, setCommand(record, value, true));
    if (reply !== "OK") throw store.failure("storing", change.key, reply);
  }
  change.staged = name;
  return undefined;
}

/** The TTL is fixed before the value is built, which may be as slow as 100 bytes in a millisecond. */
const stagingMsOf = (change: Change): number => STAGING_TTL_MS + Math.ceil(bytesOf(change) / 100);

/** The commands for some changes, and the meaning of their replies. */
export class ChangeCommands {
  readonly commands: data.Command[] = [];
  readonly #small: readonly Change[];
  readonly #positions: Map<Change, number> = new Map();

  constructor(changes: readonly Change[]) {
    this.#small = changes.filter(({ form }) => form === "small");
    if (this.#small.length > 0)
      this.commands.push(["SHERD.MRESTORE", "REPLACE", ...this.#small.flatMap(({ words }) => words)]);
    for (const change of changes) {
      const { key, form, staged, old } = change;
      if (form !== "small") this.#positions.set(change, this.commands.length);
      if (form === "command") this.commands.push(change.words);
      if (form !== "staged") continue;
      // The staging key is watched, so the RENAME cannot fail and leave the next command to change the live value.
      const expiry = old?.expiresAtMs === undefined ? ["PERSIST", key] : ["PEXPIREAT", key, String(old.expiresAtMs)];
      this.commands.push(["RENAME", staged as Uint8Array, key], expiry);
    }
  }

  /** Returns the changes whose commands have been refused, and so have had no effect, with their replies. */
  refusedBy(replies: readonly RespValue[]): Map<Change, RespValue | undefined> {
    const refused = new Map<Change, RespValue | undefined>();
    const results = data.listOf(replies[0]);
    for (const [at, change] of this.#small.entries()) if (results[at] !== 1) refused.set(change, replies[0]);
    for (const [change, at] of this.#positions) if (replies[at] instanceof RespError) refused.set(change, replies[at]);
    return refused;
  }
}
