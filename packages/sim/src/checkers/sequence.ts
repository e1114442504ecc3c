import type { AppendOperation, IncrementOperation, Operation } from "./history.ts";
import type { Verdict } from "./linearizability.ts";

type Addition = IncrementOperation | AppendOperation;

/**
 * An operation with its position in the order. Each addition has its own odd position, and the reads that see its
 * result share the following even one.
 */
interface Positioned {
  readonly operation: Operation;
  readonly position: number;
}

const additionPosition = (count: number): number => 2 * count - 1;
const readPosition = (count: number): number => 2 * count;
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

function explain(relevant: readonly Operation[]): void {
  const known: Positioned[] = [];
  const unpositioned = new Set<Addition>();
  for (const operation of relevant) {
    if (operation.outcome !== "done") unpositioned.add(operation as Addition);
    else if (isAddition(operation)) known.push({ operation, position: additionPosition(countOf(operation)) });
    else known.push({ operation, position: readPosition(readCount(operation, relevant)) });
  }
  const owners = new Map<number, Operation>();
  for (const { operation, position } of known) if (isAddition(operation)) claimPosition(owners, position, operation);
  positionObservedAppends(relevant, owners, unpositioned, known);
  fillGaps(known, owners, [...unpositioned]);
  checkTimes(known);
  checkConnections(known);
}

function claimPosition(owners: Map<number, Operation>, position: number, operation: Operation): void {
  const other = owners.get(position);
  if (other !== undefined && other !== operation) throw new Unexplained(other, operation);
  owners.set(position, operation);
}

/** Returns the number of additions up to and including this one. */
function countOf(operation: Addition): number {
  const count = operation.kind === "incr" ? operation.result : operation.result / operation.value.length;
  if (!Number.isInteger(count) || count < 1) throw new Unexplained(operation);
  return count;
}

function readCount(operation: Operation, relevant: readonly Operation[]): number {
  const seen = operation.result as string | null;
  if (seen === null) return 0;
  const piece = relevant.find(isAddition);
  const count = piece?.kind === "append" ? seen.length / piece.value.length : Number(seen);
  if (!Number.isInteger(count) || count < 1) throw new Unexplained(operation);
  return count;
}

/** Assigns positions to APPENDs whose pieces a read has seen. */
function positionObservedAppends(
  relevant: readonly Operation[],
  owners: Map<number, Operation>,
  unpositioned: Set<Addition>,
  known: Positioned[],
): void {
  const appends = new Map<string, AppendOperation>();
  for (const operation of relevant) if (operation.kind === "append") appends.set(operation.value, operation);
  const length = [...appends.keys()][0]?.length;
  if (length === undefined) return;
  for (const operation of relevant) {
    if (operation.kind !== "get" || operation.result === null) continue;
    const seen = operation.result;
    for (let at = 0; at < seen.length; at += length) {
      const append = appends.get(seen.slice(at, at + length));
      if (append === undefined) throw new Unexplained(operation);
      const position = additionPosition(at / length + 1);
      const before = owners.get(position);
      if (before !== undefined && before !== append) throw new Unexplained(before, append, operation);
      if (before === append) continue;
      // The piece was seen at two positions, or at a position that contradicts its reply.
      if (!unpositioned.delete(append)) throw new Unexplained(append, operation);
      owners.set(position, append);
      known.push({ operation: append, position });
    }
  }
}

/**
 * Assigns unknown additions to the unclaimed positions below the highest one. Each must have been invoked before any
 * operation at a later position completed. This bound never decreases with the position, so a greedy assignment in
 * invocation order is optimal.
 */
function fillGaps(known: Positioned[], owners: ReadonlyMap<number, Operation>, unpositioned: Addition[]): void {
  unpositioned.sort((left, right) => left.began - right.began);
  known.sort((left, right) => left.position - right.position);
  const highest = known.at(-1)?.position ?? 0;
  const firstEnded = firstCompletedFrom(known, ({ operation }) => operation);
  const filled: Positioned[] = [];
  let next = 0;
  let behind = 0;
  for (let position = 1; position <= highest; position += 2) {
    if (owners.has(position)) continue;
    while ((known[behind]?.position ?? Number.POSITIVE_INFINITY) < position) behind += 1;
    const bound = firstEnded[behind] as Operation;
    const operation = unpositioned[next];
    if (operation === undefined || operation.began > bound.ended) throw new Unexplained(bound);
    filled.push({ operation, position });
    next += 1;
  }
  known.push(...filled);
}

/** Returns, for each index, the operation that completed first among those at or after that index. */
function firstCompletedFrom(known: readonly Positioned[], of: (positioned: Positioned) => Operation): Operation[] {
  const first = new Array<Operation>(known.length);
  for (let at = known.length - 1; at >= 0; at -= 1) {
    const own = of(known[at] as Positioned);
    const later = first[at + 1];
    first[at] = later === undefined || own.ended < later.ended ? own : later;
  }
  return first;
}

/** Checks real-time order: an operation must not follow one that was invoked after it completed. */
function checkTimes(known: Positioned[]): void {
  known.sort((left, right) => left.position - right.position);
  let begunLast: Positioned | undefined;
  let group: Positioned | undefined;
  for (const positioned of known) {
    // Reads of the same state may be in any order.
    if (group !== undefined && group.position < positioned.position) {
      if (begunLast === undefined || group.operation.began > begunLast.operation.began) begunLast = group;
      group = undefined;
    }
    if (begunLast !== undefined && positioned.operation.ended < begunLast.operation.began) {
      throw new Unexplained(positioned.operation, begunLast.operation);
    }
    if (group === undefined || positioned.operation.began > group.operation.began) group = positioned;
  }
}

/** Checks that the operations of one pipeline take effect in the order in which they were sent. */
function checkConnections(known: readonly Positioned[]): void {
  const positionOf = new Map(known.map(({ operation, position }) => [operation, position]));
  for (const { operation, position } of known) {
    if (operation.outcome !== "done") continue;
    for (const before of operation.behind) {
      if (before.outcome === "done" && (positionOf.get(before) ?? 0) > position)
        throw new Unexplained(before, operation);
    }
  }
}
