import { type ByteReader, ByteWriter } from "../../base/index.ts";
import { MessageTag } from "./tags.ts";

/** Nodes that share a group send this at a fixed interval, so that a late report shows a fault of their link. */
export interface LinkReport {
  readonly bootCounter: number;
  /** The total time for which the sender's process has stalled since its start. */
  readonly stalledMs: number;
  /** The sender's round trip to a quorum. It is infinite if the sender has no quorum of reliable links. */
  readonly quorumMs: number;
  /** True if the receiver's reports keep arriving late. */
  readonly isFaulty: boolean;
  /** True if so much data arrives from the receiver that the link may be full. */
  readonly isLoaded: boolean;
}

const NO_QUORUM = 0xffff_ffff;
const FAULTY = 1;
const LOADED = 2;

export function encodeLinkReport(report: LinkReport): Uint8Array {
  const out = new ByteWriter(22);
  out.u8(MessageTag.linkReport);
  out.u64(report.bootCounter);
  out.u64(Math.round(report.stalledMs));
  out.u32(Math.min(Math.round(report.quorumMs * 1_000), NO_QUORUM));
  out.u8((report.isFaulty ? FAULTY : 0) | (report.isLoaded ? LOADED : 0));
  return out.view();
}

export function decodeLinkReport(input: ByteReader): LinkReport {
  const [bootCounter, stalledMs, quorumUs, flags] = [input.u64(), input.u64(), input.u32(), input.u8()];
  const quorumMs = quorumUs === NO_QUORUM ? Number.POSITIVE_INFINITY : quorumUs / 1_000;
  return { bootCounter, stalledMs, quorumMs, isFaulty: (flags & FAULTY) !== 0, isLoaded: (flags & LOADED) !== 0 };
}
