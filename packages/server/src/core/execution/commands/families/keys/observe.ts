/**
 * The reads with which a node makes MGET and EXISTS atomic over several shards without locks. Each shard reports when
 * its keys last changed, and the node reads again to confirm that they have not changed in between.
 */

import { abortCommand } from "../../../../storage/btree/index.ts";
import { slotFor } from "../../machinery/arguments/slots.ts";
import { NO_EVENTS } from "../../machinery/events/rules.ts";
import type { EventRule } from "../../machinery/events/types.ts";
import { err } from "../../machinery/replies/errors.ts";
import { array, integer } from "../../machinery/replies/replies.ts";
import { defineInternalCommand } from "../../machinery/spec/define.ts";
import { ALL_KEYS, type CommandSpec, type Handler, type Reply } from "../../types.ts";

/** What a shard has seen of some keys at one moment. */
export interface Observation {
  /** The version of the first command that the shard had not applied. */
  readonly nextVersion: number;
  /** No command after this version has written or deleted any of the keys. Expiry is not a command. */
  readonly lastChange: number;
  /** The number of keys that exist, which is the reply of EXISTS. */
  readonly existing: number;
  /** The reply of MGET, if it was asked for. */
  readonly values: Reply | undefined;
}

/** The internal reads with which a node reads keys of several shards atomically (`dispatch/atomic-read.ts`). */
export type ObservingCommands = {
  readonly exists: CommandSpec;
  readonly values: CommandSpec;
  /** Like `exists`, but its lookups do not count as keyspace hits or misses. */
  readonly confirm: CommandSpec;
  /** Like `confirm`, but it does not count as a read of several shards, which would draw their leaders together. */
  readonly probe: CommandSpec;
};

const NO_HISTORY = err("only a shard can observe keys, and only outside a transaction");

/** Looks every key up through the context, so that locks and expiry are handled as for any other read. */
const observe =
  (readValues: Handler | undefined, isCounted: boolean): Handler =>
  (context, slot, keys) => {
    const { history } = context;
    if (history === undefined) return NO_HISTORY;
    let isComplete = true;
    let lastChange = 0;
    let existing = 0;
    for (const key of keys) {
      const row = context.metadata(slot, key);
      if (row === undefined) isComplete = false;
      else lastChange = Math.max(lastChange, history.lastChangeOf(slotFor(slot, key), key));
      if (row) existing += 1;
    }
    if (!isCounted) history.forgetLookups();
    const values = readValues?.(context, slot, keys);
    if (!isComplete) abortCommand();
    if (values?.type === "error") return values;
    const numbers = [history.nextVersion, lastChange, existing].map((number) => integer(number));
    return array(values === undefined ? numbers : [...numbers, values]);
  };

const MISSED_KEYS: EventRule = (command) => {
  for (const key of command.args) command.emitMiss(key);
};

export function observingCommands(mget: CommandSpec): ObservingCommands {
  const read = (
    name: string,
    opcode: number,
    run: Handler,
    events: EventRule = MISSED_KEYS,
    level: 3 | 6 = 3,
  ): CommandSpec =>
    defineInternalCommand({ name, opcode, level, arity: -2, flags: ["readonly"], keys: ALL_KEYS, run, events });
  return {
    exists: read("observe.exists", 240, observe(undefined, true)),
    values: read("observe.values", 241, observe(mget.run, false)),
    confirm: read("observe.confirm", 242, observe(undefined, false), NO_EVENTS),
    probe: read("observe.probe", 243, observe(undefined, false), NO_EVENTS, 6),
  };
}

/** Returns undefined if the reply is an error. */
export function decodeObservation(reply: Reply): Observation | undefined {
  const [nextVersion, lastChange, existing, values] = reply.type === "array" ? reply.items : [];
  if (nextVersion?.type !== "integer" || lastChange?.type !== "integer" || existing?.type !== "integer")
    return undefined;
  return {
    nextVersion: Number(nextVersion.value),
    lastChange: Number(lastChange.value),
    existing: Number(existing.value),
    values,
  };
}

/**
 * True if the keys have stayed the same from one observation to a later one. The two may come from different replicas.
 * A key that expires in between lowers the count, and only a write could raise it again.
 */
export const areUnchanged = (first: Observation, later: Observation): boolean =>
  later.lastChange < first.nextVersion && later.existing === first.existing;
