/** Describes what a shard lacks because its replay has stopped before the end of its log. */

import { latin1, mapKeyOf, positionInEntry } from "../../core/base/index.ts";
import { describeBytes } from "../../remote/types.ts";
import type { Sink } from "../data/index.ts";
import { leaveOutUnknown } from "../scratch/index.ts";
import { commandsFrom, entriesFrom, keysOfPrepare, nameOf, type WrittenKey, writtenKeysOf } from "./logged-commands.ts";
import type { ReplayedShard, Stop } from "./replayed-shard.ts";

/** Bounds the memory for deduplication. Beyond this many keys, a key may be listed twice. */
const REMEMBERED_KEYS_MAX = 1_000_000;

export function describeStop({ replica, machine }: ReplayedShard, { lsn, cause }: Stop): string {
  const [logged] = commandsFrom(replica, lsn);
  if (logged === undefined) return `the commit of a cross-shard transaction ${cause}`;
  // Only the state machine has the parts of a large write.
  const [entry] = entriesFrom(replica, logged.lsn);
  const command = { ...logged, ...(entry && machine.commandAt(entry, positionInEntry(logged.lsn))) };
  const [first] = writtenKeysOf(command);
  const key = first === undefined ? "" : ` of key ${describeBytes(first.key)}`;
  return `${nameOf(command)}${key} at LSN ${command.lsn}, logged at ${new Date(command.timeMs).toISOString()}, ${cause}`;
}

/** Lists the keys that the omitted commands name, and counts those commands by name. */
export async function leaveOutOmitted(shard: ReplayedShard, name: string, sink: Sink): Promise<void> {
  const { stop, replica, machine } = shard;
  if (stop === undefined) return;
  const reason = `named by omitted writes of ${name}; any earlier value is exported`;
  const listed = new Set<string>();
  const list = async (keys: readonly WrittenKey[]): Promise<void> => {
    for (const { database, key } of keys) {
      const id = mapKeyOf(`${database} ${latin1(key)}`);
      if (listed.has(id)) continue;
      if (listed.size >= REMEMBERED_KEYS_MAX) listed.clear();
      listed.add(id);
      await sink.leaveOut({ database, key: key.slice(), reason });
    }
  };
  await list(keysOfPrepare(machine.lockingBatch?.prepared));
  const counts = new Map<string, number>();
  for (const command of commandsFrom(replica, stop.lsn)) {
    counts.set(nameOf(command), (counts.get(nameOf(command)) ?? 0) + 1);
    await list(writtenKeysOf(command));
  }
  const omitted = [...counts].map(([command, count]) => `${count} ${command}`).join(", ") || "that commit";
  await leaveOutUnknown(
    sink,
    `the latest writes of ${name}: ${describeStop(shard, stop)}. Omitted from there on: ${omitted}`,
  );
}
