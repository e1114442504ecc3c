import { expect, test } from "vitest";
import { decodeMessage, encodeLinkReport, MessageTag } from "./index.ts";

test.each([
  [1.5, true, "dc05000001"],
  [Number.POSITIVE_INFINITY, false, "ffffffff02"],
])("a link report with a round trip of %d ms has fixed bytes", (quorumMs, isFaulty, end) => {
  const report = { bootCounter: 2, stalledMs: 258, quorumMs, isFaulty, isLoaded: !isFaulty };
  const bytes = encodeLinkReport(report);
  expect(Buffer.from(bytes).toString("hex")).toBe(`5402000000000000000201000000000000${end}`);
  expect(decodeMessage(bytes)).toEqual({ tag: MessageTag.linkReport, report });
});
