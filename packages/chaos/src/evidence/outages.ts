import { describeCause, type FaultRecord, failsItsPlace, type Period } from "@sherd/sim/evidence";
import { Violation } from "@sherd/sim/world";
import { WAIT_MS_MAX } from "../limits.ts";

/** Periods include their ends, so a quorum works again this long after a fault's end. */
const INSTANT_MS = 1;

/**
 * Judges a period in which the group has acknowledged no write. It is a violation if one quorum worked for more than
 * `WAIT_MS_MAX` of it in a row, whatever happened to the other voters.
 */
export function unexplainedOutage(record: FaultRecord, group: number, outage: Period): Violation | undefined {
  const failures = record.causesOf({ ...outage, group }).filter(({ kind }) => failsItsPlace(kind));
  // A quorum that did not work from the start can begin to work only when a failure ends.
  const starts = [outage.fromMs, ...failures.map(({ untilMs }) => untilMs + INSTANT_MS)].sort(
    (one, other) => one - other,
  );
  const workedFromMs = starts.find((fromMs) => {
    const untilMs = fromMs + WAIT_MS_MAX;
    return untilMs < outage.untilMs && record.causesOfOutage({ group, fromMs, untilMs }).length === 0;
  });
  if (workedFromMs === undefined) return undefined;
  const [from, until, worked] = [outage.fromMs, outage.untilMs, workedFromMs].map(Math.round);
  return new Violation(
    "a shard with a working quorum accepts writes",
    `shard ${group} acknowledged no write from ${from} to ${until} ms, although a quorum worked for ${WAIT_MS_MAX} ms from ${worked} ms on. ` +
      (failures.length === 0 ? "Nothing had failed." : `The failures: ${failures.map(describeCause).join(", ")}.`),
  );
}
