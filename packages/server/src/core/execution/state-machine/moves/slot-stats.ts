import { ByteReader, ByteWriter, SLOT_COUNT, type Slot } from "../../../base/index.ts";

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

/** What the coordinator has run on one slot since its last report. */
export interface SlotLoadReport extends Pick<SlotStats, "commands" | "bytesIn" | "bytesOut"> {
  readonly slot: Slot;
}

const REPORT_BYTES = 14;
const COUNT_MAX = 2 ** 32 - 1;

export function encodeSlotLoads(reports: readonly SlotLoadReport[]): Uint8Array {
  const out = new ByteWriter();
  for (const { slot, commands, bytesIn, bytesOut } of reports) {
    out.u16(slot);
    for (const number of [commands, bytesIn, bytesOut]) out.u32(Math.min(number, COUNT_MAX));
  }
  return out.copy();
}

/** Returns undefined for malformed bytes. */
export function decodeSlotLoads(bytes: Uint8Array): SlotLoadReport[] | undefined {
  if (bytes.length % REPORT_BYTES !== 0 || bytes.length > REPORT_BYTES * SLOT_COUNT) return undefined;
  const input = new ByteReader(bytes);
  const reports: SlotLoadReport[] = [];
  while (input.remaining > 0)
    reports.push({ slot: input.u16() as Slot, commands: input.u32(), bytesIn: input.u32(), bytesOut: input.u32() });
  return reports.every(({ slot }) => slot < SLOT_COUNT) ? reports : undefined;
}
