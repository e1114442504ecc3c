/** The command table: finds a command's spec by its name, as clients send it, or by its opcode, as logs store it. */

import { assert } from "../../base/index.ts";
import { bitfieldCommands } from "./families/bitmaps/bitfield.ts";
import { bitmapCommands } from "./families/bitmaps/bitmap.ts";
import { bitmapCountCommands } from "./families/bitmaps/bitmap-count.ts";
import { bloomChunkCommands } from "./families/bloom/chunks.ts";
import { bloomInfoCommands } from "./families/bloom/info.ts";
import { bloomItemCommands } from "./families/bloom/items.ts";
import { blockingCommands } from "./families/collections/blocking.ts";
import { clientCommand } from "./families/connection/client.ts";
import { connectionCommands } from "./families/connection/connection.ts";
import { proxyCommands } from "./families/connection/proxy.ts";
import { pubsubCommands } from "./families/connection/pubsub.ts";
import { sessionCommands } from "./families/connection/sessions.ts";
import { geoPointCommands } from "./families/geo/points.ts";
import { geoSearchCommands } from "./families/geo/search-commands.ts";
import { hashCommands } from "./families/hashes/hash.ts";
import { hashFieldTtlCommands } from "./families/hashes/hash-field-ttl.ts";
import { hyperloglogCommands } from "./families/hyperloglog/commands.ts";
import { jsonCommands } from "./families/json/commands.ts";
import { databaseCommands } from "./families/keys/databases.ts";
import { expiryCommands } from "./families/keys/expiry.ts";
import { suspensionCommands, suspensionSteps } from "./families/keys/expiry-suspension.ts";
import { genericCommands } from "./families/keys/generic.ts";
import { inspectCommands } from "./families/keys/inspect.ts";
import { keyspaceCommands } from "./families/keys/keyspace.ts";
import { type ObservingCommands, observingCommands } from "./families/keys/observe.ts";
import { wholeKeyspace } from "./families/keys/whole-keyspace.ts";
import { listCommands } from "./families/lists/list.ts";
import { evalCommands, restrictedFunctions, restrictedScripts, scripts } from "./families/scripting/eval.ts";
import { functions } from "./families/scripting/functions.ts";
import { scriptingCommands } from "./families/scripting/scripting.ts";
import { indexCatalog } from "./families/search/catalog.ts";
import { searchCommands } from "./families/search/commands.ts";
import { serializationCommands } from "./families/serialization/commands.ts";
import { migrateSteps } from "./families/serialization/migrate.ts";
import { aclCommands } from "./families/server/acl.ts";
import { backupCommands } from "./families/server/backups.ts";
import { clusterCommands } from "./families/server/cluster.ts";
import { compactCommands } from "./families/server/compact.ts";
import { operationsCommands } from "./families/server/operations.ts";
import { replicationCommands } from "./families/server/replication.ts";
import { sentinelCommand } from "./families/server/sentinel.ts";
import { serverCommands } from "./families/server/server.ts";
import { SET_FENCE, standbyCommands } from "./families/server/standby.ts";
import { verifyCommands } from "./families/server/verify.ts";
import { setCommands } from "./families/sets/set.ts";
import { setCombineCommands } from "./families/sets/set-combine.ts";
import { sortCommands } from "./families/sort/commands.ts";
import { sortedSetCommands } from "./families/sorted-sets/sorted-set-commands.ts";
import { streamInternals } from "./families/streams/blocking.ts";
import { streamCommands } from "./families/streams/commands.ts";
import { counterCommands } from "./families/strings/counter.ts";
import { lcsCommands } from "./families/strings/lcs.ts";
import { stringCommands } from "./families/strings/string.ts";
import { stringConditionCommands } from "./families/strings/string-conditions.ts";
import { stringManyCommands } from "./families/strings/string-many.ts";
import { stringRangeCommands } from "./families/strings/string-range.ts";
import { multiCommands } from "./families/transactions/multi.ts";
import { type TransactionCommands, transactionCommands } from "./families/transactions/transaction.ts";
import { defineLoggedRead, LOGGED_READ_OPCODES_FROM } from "./machinery/spec/logged-reads.ts";
import { NameIndex } from "./machinery/spec/name-index.ts";
import type { CommandSpec } from "./types.ts";

/** Every command that clients can send, sorted by name. */
export const allCommands: readonly CommandSpec[] = [
  ...stringCommands,
  ...stringConditionCommands,
  ...stringManyCommands,
  ...stringRangeCommands,
  ...lcsCommands,
  ...counterCommands,
  ...bitmapCommands,
  ...bitmapCountCommands,
  ...bloomItemCommands,
  ...bloomInfoCommands,
  ...bloomChunkCommands,
  ...bitfieldCommands,
  ...hashCommands,
  ...hashFieldTtlCommands,
  ...blockingCommands,
  ...listCommands,
  ...setCommands,
  ...setCombineCommands,
  ...sortedSetCommands,
  ...streamCommands,
  ...hyperloglogCommands,
  ...geoPointCommands,
  ...geoSearchCommands,
  ...jsonCommands,
  ...Object.values(searchCommands),
  ...sortCommands,
  ...genericCommands,
  ...serializationCommands,
  ...databaseCommands,
  ...expiryCommands,
  ...inspectCommands,
  ...keyspaceCommands,
  ...multiCommands,
  ...sessionCommands,
  ...Object.values(proxyCommands),
  ...connectionCommands,
  clientCommand,
  ...pubsubCommands,
  ...serverCommands,
  ...replicationCommands,
  ...aclCommands,
  ...operationsCommands,
  ...backupCommands,
  ...verifyCommands,
  ...compactCommands,
  ...suspensionCommands,
  ...standbyCommands,
  ...scriptingCommands,
  ...evalCommands,
  ...clusterCommands,
  sentinelCommand,
].sort((left, right) => (left.name < right.name ? -1 : 1));

/** The opcodes from here on belong to logged reads and to log operations (`state-machine/opcodes.ts`). */
const OPCODES_END = LOGGED_READ_OPCODES_FROM;

/** The internal commands that implement EXEC and WATCH on a shard. */
export const transactions: TransactionCommands = transactionCommands((opcode) => commandByOpcode(opcode));

/** The internal commands with which a node reads keys of several shards atomically. */
export const observing: ObservingCommands = observingCommands(
  allCommands.find(({ name }) => name === "mget") as CommandSpec,
);

const byOpcode: readonly (CommandSpec | undefined)[] = indexByOpcode();

function indexByOpcode(): (CommandSpec | undefined)[] {
  const index: (CommandSpec | undefined)[] = [];
  const subcommands = allCommands.flatMap((spec) => spec.subcommands ?? []);
  const internal = [
    migrateSteps,
    transactions,
    scripts,
    restrictedScripts,
    functions,
    restrictedFunctions,
    indexCatalog,
    streamInternals,
    wholeKeyspace,
    suspensionSteps,
    { SET_FENCE },
    observing,
  ].flatMap((specs) => Object.values<CommandSpec>(specs));
  for (const spec of [...allCommands, ...subcommands, ...internal]) {
    if (spec.opcode === 0) continue;
    assert(
      spec.run !== undefined && spec.opcode < OPCODES_END,
      `${spec.name} needs a handler and an opcode below ${OPCODES_END}`,
    );
    const other = index[spec.opcode];
    assert(
      other === undefined || other.run === spec.run,
      `${spec.name} and ${other?.name} must not share opcode ${spec.opcode}`,
    );
    index[spec.opcode] = other ?? spec;
  }
  return index;
}

/** One command for each opcode, in ascending order. Of subcommands that share an opcode, it has the first. */
export const commandsByOpcode: readonly CommandSpec[] = byOpcode.filter((spec) => spec !== undefined);

const isWriteByOpcode: readonly boolean[] = Array.from(byOpcode, (spec) => spec?.flags.includes("write") === true);

const loggedReads: readonly (CommandSpec | undefined)[] = Array.from(byOpcode, defineLoggedRead);

/** Returns the form in which a read is logged, or undefined if it cannot be logged. */
export const loggedReadOf = (spec: CommandSpec): CommandSpec | undefined => loggedReads[spec.opcode];

/** Returns true if the command has an opcode and is replicated, because it changes the shard or is a logged read. */
export const isWrite = ({ opcode }: CommandSpec): boolean =>
  opcode < OPCODES_END ? isWriteByOpcode[opcode] === true : loggedReads[opcode - OPCODES_END] !== undefined;

/** Returns true for the internal commands that carry a whole transaction (see `transactions`). */
export const isExec = (spec: CommandSpec): boolean => spec.commandsIn !== undefined;

/** Finds the command for an opcode from a log entry or from another node. */
export const commandByOpcode = (opcode: number): CommandSpec | undefined =>
  opcode < OPCODES_END ? byOpcode[opcode] : loggedReads[opcode - OPCODES_END];

const names = new NameIndex(allCommands);
const subcommandNames = new Map<CommandSpec, NameIndex>();
for (const spec of allCommands) {
  if (spec.subcommands !== undefined) subcommandNames.set(spec, new NameIndex(spec.subcommands));
}

/** No command name is nearly this long. The limit keeps a client from making the node hash a huge argument. */
const NAME_BYTES_MAX = 64;

/** Finds the command whose name is `bytes[from .. to)`, ignoring case. */
export const findCommand = (bytes: Uint8Array, from: number, to: number): CommandSpec | undefined =>
  to - from <= NAME_BYTES_MAX ? names.find(bytes, from, to) : undefined;

export const commandByName = (name: Uint8Array): CommandSpec | undefined => findCommand(name, 0, name.length);

export const findSubcommand = (container: CommandSpec, name: Uint8Array): CommandSpec | undefined =>
  name.length <= NAME_BYTES_MAX ? subcommandNames.get(container)?.find(name, 0, name.length) : undefined;

/**
 * If the arguments name a subcommand that runs on a shard, such as OBJECT ENCODING, returns it. Otherwise returns
 * `spec`.
 */
export function shardCommandOf(spec: CommandSpec, args: readonly Uint8Array[]): CommandSpec {
  const name = args[0];
  const named = spec.subcommands === undefined || name === undefined ? undefined : findSubcommand(spec, name);
  return named !== undefined && named.opcode > 0 ? named : spec;
}
