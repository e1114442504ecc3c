/** The encoding of messages between nodes (docs/formats/messages.md). `transport/` sends and receives them. */

export type { IndexState } from "../../execution/state-machine/index.ts";
export { type BusyNotice, encodeBusyNotice } from "./busy-notice.ts";
export {
  type ComparisonAnswer,
  type ComparisonMessage,
  type ComparisonRequest,
  encodeComparison,
  type RangeDigest,
} from "./comparison.ts";
export { encodeDataSizes, type ShardSize } from "./data-sizes.ts";
export { type DiskReport, type DiskState, encodeDiskReport, isDiskStall } from "./disk-report.ts";
export * from "./forward.ts";
export { encodeHistory, encodeHistoryRequest, type HistoryReport } from "./history.ts";
export * from "./key-changes.ts";
export * from "./key-events.ts";
export { laneOf, URGENT_LANE } from "./lanes.ts";
export { encodeLinkReport, type LinkReport } from "./link-report.ts";
export { encodeMessagePart, type MessagePart } from "./message-part.ts";
export * from "./messages.ts";
export * from "./numbered.ts";
export { encodeQuery, type QueryMessage } from "./query.ts";
export * from "./reply-transfer.ts";
export { encodeReturnNotice, type ReturnNotice } from "./return-notice.ts";
export { encodeStopReports, type ReportedStop, type StopReport } from "./stop-reports.ts";
export { MessageTag } from "./tags.ts";
export { encodeWriteBudgets, type ShardBudget } from "./write-budgets.ts";
export { encodeWriteLimit } from "./write-limit.ts";
