import { DATABASES, type Slot, type SlotRange, withDatabaseNumber } from "../../base/index.ts";
import { bulk, errorReply, type Reply } from "../../execution/commands/index.ts";
import { encodeSlotStats } from "../../execution/state-machine/index.ts";
import type { NodeServices, ReplicaView } from "./types.ts";

const MOVED_MEANWHILE = errorReply("TRYAGAIN", "Some of the slots have just moved to another shard");

/** Answers the read SLOT_STATS. */
export function readSlotStats(
  { env, store, slotLoad }: Pick<NodeServices, "env" | "store" | "slotLoad">,
  { keyspace, stateMachine }: Pick<ReplicaView, "keyspace" | "stateMachine">,
  { from, to }: SlotRange,
  done: (reply: Reply) => void,
): void {
  const slots = Array.from({ length: to - from + 1 }, (_, at) => (from + at) as Slot);
  if (slots.some((slot) => stateMachine.slotSource?.ownership.excludes(slot))) return done(MOVED_MEANWHILE);
  const nowMs = env.monotonicMs();
  const counted = slots.map((slot) => {
    let keys = 0;
    for (let database = 0; database < DATABASES; database += 1) {
      keys += stateMachine.keyspace.keysInSlot(withDatabaseNumber(database, slot));
    }
    const commandsPerMinute = Math.round(60 * slotLoad.commandsPerSecond({ from: slot, to: slot }, nowMs));
    return { keys, commandsPerMinute, ...slotLoad.countsOf(slot) };
  });
  // Each slot costs the engine two lookups per database, so empty slots are not measured.
  const used = slots.filter((slot) => counted[slot - from]?.keys !== 0);
  store.sizes.measure(
    used.map((slot) => ({ keyspace, from: slot, to: slot })),
    (sizes) => {
      const bytes = new Map(used.map((slot, at) => [slot - from, sizes[at]]));
      done(bulk(encodeSlotStats(counted.map((stats, at) => ({ ...stats, diskBytes: bytes.get(at) ?? 0 })))));
    },
  );
}
