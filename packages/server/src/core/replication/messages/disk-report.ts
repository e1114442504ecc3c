import { type ByteReader, ByteWriter } from "../../base/index.ts";
import { MessageTag } from "./tags.ts";

/**
 * The positions are part of the wire format.
 * - `slow`: the disk syncs much more slowly than those of the other replicas.
 * - `stalled`: an operation has been in flight for so long that other nodes should lead.
 * - `stuck`: it has been in flight for longer than load can explain, so the node is not ready either.
 */
const DISK_STATES = ["ok", "slow", "stalled", "stuck"] as const;
export type DiskState = (typeof DISK_STATES)[number];

export const isDiskStall = (state: DiskState | undefined): boolean => state === "stalled" || state === "stuck";

export interface DiskReport {
  readonly state: DiskState;
  /** The recent latency of WAL writes. It is undefined if there were too few. */
  readonly syncMs: number | undefined;
  /** Only its links, or the backoff of a recovered disk, make the node ineligible. It may lead if no eligible node can. */
  readonly isFallback: boolean;
}

const UNKNOWN = 0xffff_ffff;

export function encodeDiskReport({ state, syncMs, isFallback }: DiskReport): Uint8Array {
  const out = new ByteWriter(7);
  out.u8(MessageTag.diskReport);
  out.u8(DISK_STATES.indexOf(state));
  out.u32(syncMs === undefined ? UNKNOWN : Math.min(Math.round(syncMs * 1_000), UNKNOWN - 1));
  out.u8(isFallback ? 1 : 0);
  return out.view();
}

export function decodeDiskReport(input: ByteReader): DiskReport {
  const [state, syncUs] = [DISK_STATES[input.u8()], input.u32()];
  if (state === undefined) throw new RangeError("an unknown state of a disk");
  return { state, syncMs: syncUs === UNKNOWN ? undefined : syncUs / 1_000, isFallback: input.u8() === 1 };
}
