import { isRead, type Operation } from "./history.ts";
import type { Model, Step } from "./models.ts";

/** Whether the operation leaves unchanged every state in which its result is possible. */
export function changesNothing(operation: Step): boolean {
  if (operation.kind === "expiry" || operation.outcome !== "done") return false;
  if (isRead(operation)) return true;
  switch (operation.kind) {
    case "set":
      return operation.only !== undefined && operation.result === 0;
    case "del":
    case "exec":
      return operation.result === 0;
    default:
      return false;
  }
}

/** Whether the operation was acknowledged and determines the new state regardless of the old one. */
export const overwrites = (operation: Step): boolean =>
  operation.outcome === "done" &&
  (operation.kind === "flush" || (operation.kind === "set" && operation.only === undefined));

/**
 * Returns the writes to a register that no operation can have observed: no result that is consistent with the write was
 * produced before another write had certainly overwritten it.
 *
 * If such a write and another write may both come next, the search can safely put the unobserved write first. It is
 * overwritten at once there, and at any later position it would also be overwritten before being read. A write with a
 * TTL never qualifies, because its expiry can be observed.
 */
export function unobservedWrites<State>(model: Model<State>, history: readonly Operation[]): ReadonlySet<Operation> {
  const done = history.filter(({ outcome }) => outcome === "done");
  const writes = done.filter(overwrites);
  const observers = done.filter((operation) => !overwrites(operation));
  const unobserved = writes.filter((write) => {
    if (write.kind === "set" && write.expiresMs !== undefined) return false;
    const after = model.step(model.initial, write);
    if (after === undefined) return false;
    const behind = writes.filter(({ began }) => began > write.ended);
    const coveredAt = behind.reduce((earliest, { ended }) => Math.min(earliest, ended), Number.POSITIVE_INFINITY);
    return !observers.some(
      (one) => one.ended >= write.began && one.began <= coveredAt && model.step(after, one) !== undefined,
    );
  });
  return new Set(unobserved);
}
