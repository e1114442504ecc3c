import prettyMs from "pretty-ms";
import type { ReshardSummary } from "../../status/reshard-summary.ts";
import { describeRange, describeSize, formatNumber } from "../../terminal/output.ts";

export const describeDuration = (seconds: number): string =>
  prettyMs(Math.max(1, Math.ceil(seconds)) * 1_000, { unitCount: 2 });

/** Without a measured rate, the time that is left is the one that the rate limit allows. */
export function describeProgress(reshard: ReshardSummary, measuredBytesPerSecond?: number): string {
  const { slots, slotsLeft, bytesLeft, bytesPerSecond, transfer } = reshard;
  const parts = [`${formatNumber(slots - slotsLeft)} of ${formatNumber(slots)} slots have moved.`];
  if (transfer?.source !== undefined) {
    parts.push(
      `Copying slots ${describeRange(transfer)} from shard ${transfer.source} to shard ${transfer.destination}.`,
    );
  } else if (transfer !== undefined) {
    parts.push(`Deleting the old copy of slots ${describeRange(transfer)} in shard ${transfer.destination}.`);
  }
  if (bytesLeft !== undefined && slotsLeft > 0) {
    const rate = measuredBytesPerSecond ?? bytesPerSecond;
    const speed = `${measuredBytesPerSecond === undefined ? "the limit of " : ""}${describeSize(rate)}/s`;
    parts.push(
      `About ${describeSize(bytesLeft)} left: ${measuredBytesPerSecond === undefined ? "at least " : ""}${describeDuration(bytesLeft / rate)} at ${speed}.`,
    );
  }
  return parts.join(" ");
}
