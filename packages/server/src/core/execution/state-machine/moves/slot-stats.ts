import { ByteReader, ByteWriter } from "../../../base/index.ts";

/** What a shard's leader knows about one slot. All numbers are integers. */
export interface SlotStats {
  /** In all databases. */
  readonly keys: number;
  readonly diskBytes: number;
  readonly commands: number;
  readonly commandsPerMinute: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
}

export function encodeSlotStats(slots: readonly SlotStats[]): Uint8Array {
  const out = new ByteWriter();
  for (const { keys, diskBytes, commands, commandsPerMinute, bytesIn, bytesOut } of slots) {
    for (const number of [keys, diskBytes, commands, commandsPerMinute, bytesIn, bytesOut]) out.u64(number);
  }
  return out.copy();
}

export function decodeSlotStats(bytes: Uint8Array): SlotStats[] {
  const input = new ByteReader(bytes);
  const slots: SlotStats[] = [];
  while (input.remaining > 0) {
    slots.push({
      keys: input.u64(),
      diskBytes: input.u64(),
      commands: input.u64(),
      commandsPerMinute: input.u64(),
      bytesIn: input.u64(),
      bytesOut: input.u64(),
    });
  }
  return slots;
}
