import { DATABASES, inDatabase, type Slot, type SlotRange } from "../../base/index.ts";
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
      keys += stateMachine.keyspace.keysInSlot(inDatabase(database, slot));
    }
    const commandsPerMinute = Math.round(60 * slotLoad.commandsPerSecond({ from: slot, to: slot }, nowMs));
    return { keys, commandsPerMinute, ...slotLoad.countsOf(slot) };
  });
  store.sizes.measure(
    slots.map((slot) => ({ keyspace, from: slot, to: slot })),
    (sizes) => done(bulk(encodeSlotStats(counted.map((stats, at) => ({ ...stats, diskBytes: sizes[at] as number }))))),
  );
}
