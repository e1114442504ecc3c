import { expect, test } from "vitest";
import * as limits from "../../../base/index.ts";
import { REPLY_ENTRIES_BYTES_MAX } from "../../commands/families/streams/read-reply.ts";
import { TABLE_BYTES_MAX } from "../../commands/families/strings/lcs.ts";
import { REPLY_TEXT_BYTES_MAX } from "../../scripting/reply-parser.ts";

const MIB = 1024 * 1024;

/** The limits that decide what an entry does, or whether it can be decoded. */
const APPLIED = {
  LEVEL_2_VALUE_BYTES_MAX: 8 * MIB,
  LEVEL_2_REPLY_BYTES_MAX: 16 * MIB,
  LEVEL_2_BITOP_BYTES_MAX: 32 * MIB,
  LEVEL_2_COMMAND_VALUES_BYTES_MAX: 64 * MIB,
  LEVEL_2_COMMAND_ROWS_MAX: 163_840,
  LEVEL_2_COMMAND_WORK_BYTES_MAX: 144 * MIB,
  ONE_ENTRY_REQUEST_LIMITS: { keyBytesMax: 1_024, transactionCommandsMax: 16_384, watchedKeysMax: 1_024 },
  LEVEL_1_TRANSACTION_GROWTH_BYTES_MAX: 64 * MIB,
  LEVEL_1_TRANSACTION_WRITES_BYTES_MAX: 128 * MIB,
  LEVEL_1_TRANSACTION_REPLY_BYTES_MAX: 8 * MIB,
  LEVEL_1_TRANSACTION_WORK_MAX: 144 * MIB,
  WORK_PER_ARGUMENT_BYTES: 2_048,
  LCS_CELL_WORK_BYTES: 16,
  TABLE_BYTES_MAX: 8 * MIB,
  REPLY_ENTRIES_BYTES_MAX: 8 * MIB,
  REPLY_TEXT_BYTES_MAX: 16 * MIB,
  PUBLISHED_BYTES_MAX: 8 * MIB,
  SESSION_REPLIES_MAX: 1_024,
  SESSION_REPLY_BYTES_MAX: 1 * MIB,
  SESSIONS_PER_GROUP_MAX: 10_000,
  SESSION_IDLE_MS: 1_800_000,
  USERS_MAX: 1_000,
  USER_NAME_BYTES_MAX: 255,
  USER_RULES_BYTES_MAX: 16_384,
  USERS_BYTES_MAX: 262_144,
};

test("regression: two builds with different limits applied the same EXEC differently", () => {
  const why =
    "Replicas with another limit would have other data after the same entry. Raise PEER_PROTOCOL_VERSION (core/transport/codec.ts) " +
    "together with it, so that such builds refuse to connect, and only then change it here. Nodes whose logs hold " +
    "entries that not all replicas have applied must not be updated over such a change: shut them all down cleanly first";
  expect({ ...limits, TABLE_BYTES_MAX, REPLY_ENTRIES_BYTES_MAX, REPLY_TEXT_BYTES_MAX }, why).toMatchObject(APPLIED);
});
