import { Semaphore } from "async-mutex";
import { bytesEqual, SherdError, type Slot } from "../../../core/base/index.ts";
import { valueTypeOfKind } from "../../../core/execution/commands/index.ts";
import type { ValueType } from "../../../core/rdb/index.ts";
import { idOf, unsharedIdOf } from "../../../core/storage/btree/index.ts";
import { NEVER_MS, RowKind } from "../../../core/storage/store/index.ts";
import { describeBytes } from "../../../remote/types.ts";
import { ValueWalk } from "../../data/cluster-snapshot/value-walk.ts";
import { ChunkedValue, type Command, textOf, type Value } from "../../data/index.ts";
import { IN_FLIGHT_BYTES_MAX } from "../../data/limits.ts";
import { UnreadableKey } from "../../data/reading/source.ts";
import { NO_FIELD_EXPIRY_REASON } from "../../data/types/hash.ts";
import { TRANSFER_TYPES } from "../../data/types/table.ts";
import { RELOAD_STANDBY } from "../../replay/index.ts";
import { hasInlineDifference, inlineDifference } from "./inline.ts";
import { LastingFailure } from "./lasting-failure.ts";
import { listDifference } from "./list.ts";
import { hashDifference, setDifference, sortedSetDifference } from "./members.ts";
import { streamDifference } from "./stream.ts";
import { stringDifference } from "./string.ts";
import type { ChangeTarget, Difference, KeyChange, KeyVersion, ValueChange } from "./types.ts";
import { ValuePages } from "./value-pages.ts";

const DIFFERENCES: Readonly<Record<ValueType, ((change: ValueChange) => Difference) | undefined>> = {
  string: stringDifference,
  hash: hashDifference,
  list: listDifference,
  set: setDifference,
  zset: sortedSetDifference,
  stream: streamDifference,
  // No command replaces a part of a document's text, or sets the item count of an existing filter.
  json: undefined,
  bloom: undefined,
};

/** The large values of concurrent calls share this budget while they are read. */
const largeValues = new Semaphore(IN_FLIGHT_BYTES_MAX);

const expiryOf = ({ expiresAtMs }: KeyVersion): number => (expiresAtMs === NEVER_MS ? 0 : expiresAtMs);

const refusal = (key: Uint8Array, reason: string): LastingFailure =>
  new LastingFailure("SHERD_OPERATION_FAILED", `Cannot copy the key ${describeBytes(key)}: ${reason}.`, {
    advice:
      "Upgrade the target or load its module, and run the command again. Without that, only a new load from a source without the key helps.",
    lastResort: RELOAD_STANDBY,
  });

/** False if this version is sent whole, whatever the target holds. */
export function needsOldVersion({ kind, payload }: Pick<KeyVersion, "kind" | "payload">): boolean {
  if (kind === RowKind.string) return false;
  return idOf(payload) !== 0 || hasInlineDifference(valueTypeOfKind(kind));
}

/**
 * Yields the commands that give the key its new value and TTL. Throws a `SherdError` if the target cannot hold the
 * value, or if the value is corrupt.
 */
export async function* commandsOfChange(change: KeyChange, target: ChangeTarget): AsyncGenerator<Command> {
  const { key, before, after } = change;
  if (after === undefined) return yield ["del", key];
  const expiry = expiryOf(after) === 0 ? undefined : String(target.ttls.hold(after.expiresAtMs, "key"));
  const type = valueTypeOfKind(after.kind);
  if (type === undefined) throw refusal(key, `its row has the unknown kind ${after.kind}`);
  try {
    if (before?.kind === after.kind && (yield* edit(type, { ...change, before, after }, target)) === "done") {
      if (expiry === undefined && expiryOf(before) !== 0) yield ["persist", key];
    } else {
      const value = await readValue(type, change.slot, after);
      if (!(value instanceof ChunkedValue))
        return yield expiry === undefined ? ["set", key, value] : ["set", key, value, "pxat", expiry];
      yield* replace(key, value, target);
    }
  } catch (error) {
    if (!(error instanceof UnreadableKey)) throw error;
    throw new SherdError("SHERD_OPERATION_FAILED", `Cannot read the key ${describeBytes(key)}: ${error.message}.`, {
      advice:
        "Run the command again, which rebuilds the mirror. If that fails too, check the archive with `sherd backup --verify`.",
    });
  }
  // An unchanged TTL is sent too, because a collection loses it if it is empty between two commands.
  if (expiry !== undefined) yield ["pexpireat", key, expiry];
}

async function* edit(
  type: ValueType,
  { slot, key, before, after, writtenPages: written }: KeyChange & Record<"before" | "after", KeyVersion>,
  target: ChangeTarget,
): Difference {
  const id = after.kind === RowKind.string ? 0 : idOf(after.payload);
  if ((id === 0 || written?.size === 0) && bytesEqual(before.payload, after.payload)) return "done";
  const inline = inlineDifference(type, before.payload, after.payload);
  if (inline !== undefined) {
    for (const command of inline) yield complete(command, key, target);
    return "done";
  }
  const differenceOf = DIFFERENCES[type];
  if (id === 0 || id !== unsharedIdOf(before.payload) || written === undefined || differenceOf === undefined)
    return "whole";
  const commands = differenceOf({ before: new ValuePages(slot, before), after: new ValuePages(slot, after), written });
  try {
    for (;;) {
      const next = await commands.next();
      if (next.done) return next.value;
      yield complete(next.value, key, target);
    }
  } finally {
    await commands.return("done");
  }
}

/** The caller must dispose of a `ChunkedValue`. */
export async function readValue(type: ValueType, slot: Slot, version: KeyVersion): Promise<Value> {
  const small = TRANSFER_TYPES[type].fromRow(version, 0);
  if (small !== undefined) return small;
  const walk = new ValueWalk(slot, version.payload, version.pages, largeValues);
  try {
    return await TRANSFER_TYPES[type].fromPages(walk, 0);
  } finally {
    walk.end();
  }
}

async function* replace(key: Uint8Array, value: ChunkedValue, target: ChangeTarget): AsyncGenerator<Command> {
  try {
    const type = TRANSFER_TYPES[value.type];
    const reason = type.module && (await target.server.whyUnavailable("target", key, type.module.probe(key)));
    if (reason !== undefined) throw refusal(key, reason);
    yield ["del", key];
    for (const command of type.commands(value, { hasCounters: true, cutoffMs: () => 0 }))
      yield complete(command, key, target);
  } finally {
    value.dispose();
  }
}

/** Inserts the key into a command, and holds the expiry time of a hash field. */
function complete(command: Command, key: Uint8Array, { server, ttls }: ChangeTarget): Command {
  const words = command.toSpliced(command[0] === "xgroup" ? 2 : 1, 0, key);
  if (command[0] !== "hpexpireat") return words;
  if (!server.hasFieldExpiry) throw refusal(key, NO_FIELD_EXPIRY_REASON);
  return words.with(2, String(ttls.hold(Number(textOf(words[2])), "field")));
}
