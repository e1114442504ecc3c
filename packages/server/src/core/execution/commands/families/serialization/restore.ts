import { assert, rulesAt, type Slot } from "../../../../base/index.ts";
import {
  type Decoding,
  decodeValue,
  InvalidRdb,
  openPayloadInSteps,
  payloadTypeOf,
  type ValueVisitor,
} from "../../../../rdb/index.ts";
import { abortCommand } from "../../../../storage/btree/index.ts";
import { err } from "../../machinery/replies/errors.ts";
import { ReplyError } from "../../machinery/runtime/abort.ts";
import { beforeCommit } from "../../machinery/runtime/steps.ts";
import type { CommandContext } from "../../types.ts";
import { badFormat, Restoration } from "../../value-types/restoration.ts";
import type { ValueBuilder } from "../../value-types/stored-type.ts";
import { STORED_TYPES } from "../../value-types/table.ts";

const BAD_PAYLOAD = err("DUMP payload version or checksum are wrong");

/**
 * Overwrites a key with the value in a payload, or deletes the key if that value has expired. The caller must have
 * looked the key up. The generator yields where the command may pause, and changes nothing before its last step. If it
 * throws `CommandAborted` or `ReplyError`, it has changed nothing.
 */
export function* restoreValue(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  bytes: Uint8Array,
  expiresAtMs: number,
): Decoding<void> {
  const charge = (work: number): void => void (context.charge(work) || abortCommand());
  const payload = yield* openPayloadInSteps(bytes, rulesAt(context.level), charge);
  if (payload === undefined) throw new ReplyError(BAD_PAYLOAD);
  try {
    const into = new Restoration(context, slot, key, bytes);
    const type = payloadTypeOf(payload, rulesAt(context.level).hasJsonAndBloomFilters);
    const builder = STORED_TYPES[type].restore(into);
    yield* decodeValue(payload, visitorOf(builder, charge), (expanded) => into.expand(expanded));
    builder.end?.();
    yield* builder.remainingSteps?.() ?? [];
    // Storing the pages cannot pause, so it may begin a time slice of its own.
    yield;
    beforeCommit(context, slot, key);
    builder.save(expiresAtMs);
  } catch (error) {
    if (error instanceof InvalidRdb) badFormat(error.message);
    throw error;
  }
}

const unexpected = (): void => assert(false, "a decoder delivers only the elements of its type");

function visitorOf(builder: ValueBuilder, charge: (work: number) => void): ValueVisitor {
  const { piece = unexpected, member = unexpected, scored = unexpected } = builder;
  const { field = unexpected, entry = unexpected, streamState = unexpected } = builder;
  return { piece, member, scored, field, entry, streamState, charge };
}
