import type { AppendOperation, IncrementOperation, Operation } from "./history.ts";
import type { Verdict } from "./linearizability.ts";

type Addition = IncrementOperation | AppendOperation;

/**
 * An operation's position in the order. Each addition has its own odd position, and the reads that see its result share
 * the following even one.
 */
interface Standing {
  readonly operation: Operation;
  readonly place: number;
}

const additionPlace = (count: number): number => 2 * count - 1;
const readPlace = (count: number): number => 2 * count;
const isAddition = (operation: Operation): operation is Addition =>
  operation.kind === "incr" || operation.kind === "append";

class Unexplained extends Error {
  readonly stuck: readonly Operation[];

  constructor(...stuck: Operation[]) {
    super();
    this.stuck = stuck;
  }
}

/**
 * Checks whether a history of GETs and additions (INCR, or APPEND of unique pieces of equal length) is linearizable.
 * Each acknowledged addition must count exactly once, each unknown one at most once, and a rejected one never.
 *
 * No search is needed, because each reply reveals its operation's position in the only possible order. It remains to
 * check that this order respects real time, and that unknown additions can fill the gaps.
 */
export function checkSequence(history: readonly Operation[]): Verdict {
  try {
    explain(history.filter(({ outcome, kind }) => outcome === "done" || (kind !== "get" && outcome !== "refused")));
    return { linearizable: true };
  } catch (error) {
    if (!(error instanceof Unexplained)) throw error;
    return { linearizable: false, explained: [], stuck: error.stuck };
  }
}

function explain(matter: readonly Operation[]): void {
  const known: Standing[] = [];
  const unplaced = new Set<Addition>();
  for (const operation of matter) {
    if (operation.outcome !== "done") unplaced.add(operation as Addition);
    else if (isAddition(operation)) known.push({ operation, place: additionPlace(countOf(operation)) });
    else known.push({ operation, place: readPlace(readCount(operation, matter)) });
  }
  const owners = new Map<number, Operation>();
  for (const { operation, place } of known) if (isAddition(operation)) own(owners, place, operation);
  placeObservedAppends(matter, owners, unplaced, known);
  fillGaps(known, owners, [...unplaced]);
  checkTimes(known);
  checkConnections(known);
}

function own(owners: Map<number, Operation>, place: number, operation: Operation): void {
  const other = owners.get(place);
  if (other !== undefined && other !== operation) throw new Unexplained(other, operation);
  owners.set(place, operation);
}

/** Returns the number of additions up to and including this one. */
function countOf(operation: Addition): number {
  const count = operation.kind === "incr" ? operation.result : operation.result / operation.value.length;
  if (!Number.isInteger(count) || count < 1) throw new Unexplained(operation);
  return count;
}

function readCount(operation: Operation, matter: readonly Operation[]): number {
  const seen = operation.result as string | null;
  if (seen === null) return 0;
  const piece = matter.find(isAddition);
  const count = piece?.kind === "append" ? seen.length / piece.value.length : Number(seen);
  if (!Number.isInteger(count) || count < 1) throw new Unexplained(operation);
  return count;
}

/** Assigns positions to APPENDs whose pieces a read has seen. */
function placeObservedAppends(
  matter: readonly Operation[],
  owners: Map<number, Operation>,
  unplaced: Set<Addition>,
  known: Standing[],
): void {
  const appends = new Map<string, AppendOperation>();
  for (const operation of matter) if (operation.kind === "append") appends.set(operation.value, operation);
  const length = [...appends.keys()][0]?.length;
  if (length === undefined) return;
  for (const operation of matter) {
    if (operation.kind !== "get" || operation.result === null) continue;
    const seen = operation.result;
    for (let at = 0; at < seen.length; at += length) {
      const append = appends.get(seen.slice(at, at + length));
      if (append === undefined) throw new Unexplained(operation);
      const place = additionPlace(at / length + 1);
      const before = owners.get(place);
      if (before !== undefined && before !== append) throw new Unexplained(before, append, operation);
      if (before === append) continue;
      // The piece was seen at two positions, or at a position that contradicts its reply.
      if (!unplaced.delete(append)) throw new Unexplained(append, operation);
      owners.set(place, append);
      known.push({ operation: append, place });
    }
  }
}

/**
 * Assigns unknown additions to the unclaimed positions below the highest one. Each must have been invoked before any
 * operation at a later position completed. This bound never decreases with the position, so a greedy assignment in
 * invocation order is optimal.
 */
function fillGaps(known: Standing[], owners: ReadonlyMap<number, Operation>, unplaced: Addition[]): void {
  unplaced.sort((left, right) => left.began - right.began);
  known.sort((left, right) => left.place - right.place);
  const highest = known.at(-1)?.place ?? 0;
  const firstEnded = suffixes(known, ({ operation }) => operation);
  const filled: Standing[] = [];
  let next = 0;
  let behind = 0;
  for (let place = 1; place <= highest; place += 2) {
    if (owners.has(place)) continue;
    while ((known[behind]?.place ?? Number.POSITIVE_INFINITY) < place) behind += 1;
    const bound = firstEnded[behind] as Operation;
    const operation = unplaced[next];
    if (operation === undefined || operation.began > bound.ended) throw new Unexplained(bound);
    filled.push({ operation, place });
    next += 1;
  }
  known.push(...filled);
}

/** Returns, for each index, the operation that completed first among those at or after that index. */
function suffixes(known: readonly Standing[], of: (standing: Standing) => Operation): Operation[] {
  const first = new Array<Operation>(known.length);
  for (let at = known.length - 1; at >= 0; at -= 1) {
    const own = of(known[at] as Standing);
    const later = first[at + 1];
    first[at] = later === undefined || own.ended < later.ended ? own : later;
  }
  return first;
}

/** Checks real-time order: an operation must not follow one that was invoked after it completed. */
function checkTimes(known: Standing[]): void {
  known.sort((left, right) => left.place - right.place);
  let begunLast: Standing | undefined;
  let group: Standing | undefined;
  for (const standing of known) {
    // Reads of the same state may be in any order.
    if (group !== undefined && group.place < standing.place) {
      if (begunLast === undefined || group.operation.began > begunLast.operation.began) begunLast = group;
      group = undefined;
    }
    if (begunLast !== undefined && standing.operation.ended < begunLast.operation.began) {
      throw new Unexplained(standing.operation, begunLast.operation);
    }
    if (group === undefined || standing.operation.began > group.operation.began) group = standing;
  }
}

/** Checks that the operations of one pipeline take effect in the order in which they were sent. */
function checkConnections(known: readonly Standing[]): void {
  const placeOf = new Map(known.map(({ operation, place }) => [operation, place]));
  for (const { operation, place } of known) {
    if (operation.outcome !== "done") continue;
    for (const before of operation.behind) {
      if (before.outcome === "done" && (placeOf.get(before) ?? 0) > place) throw new Unexplained(before, operation);
    }
  }
}
