import {
  type ByteReader,
  ByteWriter,
  concatBytes,
  type GroupId,
  groupId,
  index,
  type ReplicaId,
  replicaId,
  type Term,
  term,
} from "../../base/index.ts";
import { decodeTerms, encodeTerms, type HistorySummary } from "../../execution/state-machine/index.ts";
import { MessageTag } from "./tags.ts";

/** The history of the sender's replica. */
export interface HistoryReport extends HistorySummary {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  /** The replica's current term. */
  readonly term: Term;
}

/** The receiver compares the history with its own before it handles `message`, which is empty in a reply. */
export function encodeHistory(report: HistoryReport, message: Uint8Array): Uint8Array {
  const out = new ByteWriter(256);
  out.u8(MessageTag.history);
  out.u32(report.group);
  out.u64(report.replica);
  out.u64(report.term);
  out.u64(report.committed);
  encodeTerms(out, report.terms);
  return concatBytes([out.view(), message]);
}

export const decodeHistory = (input: ByteReader): HistoryReport => ({
  group: groupId(input.u32()),
  replica: replicaId(input.u64()),
  term: term(input.u64()),
  committed: index(input.u64()),
  terms: decodeTerms(input),
});

export function encodeHistoryRequest(group: GroupId): Uint8Array {
  const out = new ByteWriter(8);
  out.u8(MessageTag.historyRequest);
  out.u32(group);
  return out.view();
}
