/** The command table: finds a command's spec by its name, as clients send it, or by its opcode, as logs store it. */

import { assert } from "../../base/index.ts";
import { aclCommands } from "./acl.ts";
import { backupCommands } from "./backups.ts";
import { bitfieldCommands } from "./bitfield.ts";
import { bitmapCommands } from "./bitmap.ts";
import { bitmapCountCommands } from "./bitmap-count.ts";
import { bloomChunkCommands } from "./bloom/chunks.ts";
import { bloomInfoCommands } from "./bloom/info.ts";
import { bloomItemCommands } from "./bloom/items.ts";
import { clientCommand } from "./client.ts";
import { clusterCommands } from "./cluster.ts";
import { blockingCommands } from "./collections/blocking.ts";
import { hashCommands } from "./collections/hash.ts";
import { hashFieldTtlCommands } from "./collections/hash-field-ttl.ts";
import { listCommands } from "./collections/list.ts";
import { setCommands } from "./collections/set.ts";
import { setCombineCommands } from "./collections/set-combine.ts";
import { sortedSetCommands } from "./collections/sorted-set-commands.ts";
import { compactCommands } from "./compact.ts";
import { connectionCommands } from "./connection.ts";
import { counterCommands } from "./counter.ts";
import { databaseCommands } from "./databases.ts";
import { evalCommands, restrictedFunctions, restrictedScripts, scripts } from "./eval.ts";
import { expiryCommands } from "./expiry.ts";
import { suspensionCommands, suspensionSteps } from "./expiry-suspension.ts";
import { functions } from "./functions.ts";
import { genericCommands } from "./generic.ts";
import { geoPointCommands } from "./geo/points.ts";
import { geoSearchCommands } from "./geo/search-commands.ts";
import { hyperloglogCommands } from "./hyperloglog/commands.ts";
import { inspectCommands } from "./inspect.ts";
import { jsonCommands } from "./json/commands.ts";
import { keyspaceCommands } from "./keyspace.ts";
import { lcsCommands } from "./lcs.ts";
import { defineLoggedRead, LOGGED_READ_OPCODES_FROM } from "./logged-reads.ts";
import { multiCommands } from "./multi.ts";
import { NameIndex } from "./name-index.ts";
import { type ObservingCommands, observingCommands } from "./observe.ts";
import { operationsCommands } from "./operations.ts";
import { pubsubCommands } from "./pubsub.ts";
import { replicationCommands } from "./replication.ts";
import { scriptingCommands } from "./scripting.ts";
import { sentinelCommand } from "./sentinel.ts";
import { serializationCommands } from "./serialization/commands.ts";
import { migrateSteps } from "./serialization/migrate.ts";
import { serverCommands } from "./server.ts";
import { sessionCommands } from "./sessions.ts";
import { sortCommands } from "./sort/commands.ts";
import { streamInternals } from "./streams/blocking.ts";
import { streamCommands } from "./streams/commands.ts";
import { stringCommands } from "./string.ts";
import { stringConditionCommands } from "./string-conditions.ts";
import { stringManyCommands } from "./string-many.ts";
import { stringRangeCommands } from "./string-range.ts";
import { type TransactionCommands, transactionCommands } from "./transaction.ts";
import type { CommandSpec } from "./types.ts";
import { verifyCommands } from "./verify.ts";
import { wholeKeyspace } from "./whole-keyspace.ts";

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
  ...sortCommands,
  ...genericCommands,
  ...serializationCommands,
  ...databaseCommands,
  ...expiryCommands,
  ...inspectCommands,
  ...keyspaceCommands,
  ...multiCommands,
  ...sessionCommands,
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
    streamInternals,
    wholeKeyspace,
    suspensionSteps,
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
