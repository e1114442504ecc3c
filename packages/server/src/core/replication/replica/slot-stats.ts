import { DATABASES, type Slot, type SlotRange, withDatabaseNumber } from "../../base/index.ts";
import { bulk, noEffectError, type Reply } from "../../execution/commands/index.ts";
import { encodeSlotStats, type SlotStats } from "../../execution/state-machine/index.ts";
import type { KeyspaceSlots } from "../../storage/store/index.ts";
import type { NodeServices, ReplicaView } from "./types.ts";

const DATABASE_NUMBERS: readonly number[] = Array.from({ length: DATABASES }, (_, database) => database);
const MOVED_MEANWHILE = noEffectError("TRYAGAIN", "Some of the slots have just moved to another shard");

/** Answers the read SLOT_STATS. */
export function readSlotStats(
  { env, store, slotLoad }: Pick<NodeServices, "env" | "store" | "slotLoad">,
  { keyspace, stateMachine }: Pick<ReplicaView, "keyspace" | "stateMachine">,
  { from, to, withSizes = true }: SlotRange & { readonly withSizes?: boolean },
  done: (reply: Reply) => void,
): void {
  const { ownership } = stateMachine.slotSource ?? {};
  const databases = DATABASE_NUMBERS.filter((database) => stateMachine.keyspace.database(database).keys > 0);
  const nowMs = env.monotonicMs();
  const stats: { -readonly [Field in keyof SlotStats]: number }[] = [];
  /** Only slots with keys are measured, because each costs the engine a lookup. */
  const measured: KeyspaceSlots[] = [];
  for (let slot = from; slot <= to; slot += 1) {
    if (ownership?.excludes(slot as Slot) === true) return done(MOVED_MEANWHILE);
    let keys = 0;
    for (const database of databases)
      keys += stateMachine.keyspace.keysInSlot(withDatabaseNumber(database, slot as Slot));
    const range = { keyspace, from: slot, to: slot };
    if (keys > 0) measured.push(range);
    const commandsPerMinute = Math.round(60 * slotLoad.commandsPerSecond(range, nowMs));
    const { commands, bytesIn, bytesOut } = slotLoad.countsOf(slot);
    stats.push({ keys, diskBytes: 0, commands, commandsPerMinute, bytesIn, bytesOut });
  }
  if (!withSizes) return done(bulk(encodeSlotStats(stats)));
  store.sizes.measure(measured, (sizes) => {
    for (const [at, range] of measured.entries()) {
      (stats[range.from - from] as (typeof stats)[number]).diskBytes = sizes[at] as number;
    }
    done(bulk(encodeSlotStats(stats)));
  });
}
