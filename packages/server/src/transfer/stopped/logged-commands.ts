/** Reads the commands of a stopped replica's log without running them. */

import { hasCommands } from "../../core/archive/index.ts";
import { databaseOf, entryIndexOf, index, type Lsn, lsnAt, type Slot } from "../../core/base/index.ts";
import { commandByOpcode, isExec, isWrite, keysOf } from "../../core/execution/commands/index.ts";
import {
  type BatchId,
  EntryDecoder,
  FINISH_CODEC,
  Opcode,
  PREPARE_CODEC,
  type Prepare,
} from "../../core/execution/state-machine/index.ts";
import type { Entry } from "../../core/raft/index.ts";
import type { StoppedReplica } from "./stopped-node.ts";

/** The entries that are read from the log at once. An entry can have megabytes. */
const READ_ENTRIES = 16;
const OPERATION_NAMES: ReadonlyMap<number, string> = new Map(
  Object.entries(Opcode).map(([name, code]) => [code, name]),
);

interface Command {
  readonly lsn: Lsn;
  readonly timeMs: number;
  readonly opcode: number;
  readonly slot: Slot;
  readonly args: readonly Uint8Array[];
}

export interface WrittenKey {
  readonly database: number;
  readonly key: Uint8Array;
}

/** Yields the entry that contains this LSN, and all later ones. */
export function* entriesFrom({ node, keyspace, last }: StoppedReplica, lsn: Lsn): Generator<Entry> {
  for (let next = entryIndexOf(lsn); next <= last.index; ) {
    const entries = node.log.readNow(keyspace.group, next, index(Math.min(next + READ_ENTRIES, last.index + 1)));
    next = index(next + entries.length);
    yield* entries;
  }
}

export function* commandsFrom(replica: StoppedReplica, fromLsn: Lsn): Generator<Command> {
  const decoder = new EntryDecoder();
  for (const entry of entriesFrom(replica, fromLsn)) {
    if (!hasCommands(entry)) continue;
    decoder.open(entry.data, `shard ${replica.keyspace.group}, index ${entry.index}`);
    for (let position = 0; decoder.next(); position += 1) {
      const lsn = lsnAt(entry.index, position);
      if (lsn >= fromLsn) yield { ...decoder.command, lsn, timeMs: decoder.logTimeMs };
    }
  }
}

export function nameOf({ opcode }: Command): string {
  const spec = commandByOpcode(opcode);
  if (spec === undefined) return OPERATION_NAMES.get(opcode) ?? `opcode ${opcode}`;
  return isExec(spec) ? "EXEC" : spec.name.toUpperCase();
}

/** For a `finish`, returns the last committed cross-shard batch in which the shard has taken part. */
export const batchCommittedBy = ({ opcode, args }: Command): BatchId | undefined =>
  opcode === Opcode.finish ? FINISH_CODEC.decode(args[0] as Uint8Array).committed : undefined;

export const prepareOf = ({ opcode, args }: Command): Prepare | undefined =>
  opcode === Opcode.prepare || opcode === Opcode.prepareDenyOom
    ? PREPARE_CODEC.decode(args[0] as Uint8Array)
    : undefined;

export const keysOfPrepare = (prepare: Prepare | undefined): WrittenKey[] =>
  prepare?.changes.rows.map(({ slot, key }) => ({ database: databaseOf(slot), key })) ?? [];

/** The keys that the command's writes name. A script may write others, and a write in several parts names none. */
export function writtenKeysOf(command: Command): WrittenKey[] {
  const spec = commandByOpcode(command.opcode);
  if (spec === undefined) return keysOfPrepare(prepareOf(command));
  try {
    return [...(spec.commandsIn?.(command.args) ?? [{ spec, args: command.args, database: undefined }])]
      .filter((part) => isWrite(part.spec))
      .flatMap((part) =>
        keysOf(part.spec, part.args).map((key) => ({ database: part.database ?? databaseOf(command.slot), key })),
      );
  } catch {
    // The bug that has stopped the replay may be in the key extraction. The command is still reported by its name.
    return [];
  }
}
