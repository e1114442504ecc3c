import { Violation } from "../world/index.ts";
import { DependencyGraph } from "./dependency-graph.ts";
import type { Outcome } from "./history.ts";

/** One step of a transaction on append-only lists. No element is appended twice in a history. */
export type ListStep =
  | { readonly key: string; readonly append: number /** The list's new length, if the reply told. */; length?: number }
  | { readonly key: string /** Undefined if there was no reply. */; read: readonly number[] | undefined };

/** A command, transaction or script that must take effect at one moment. */
export interface ListTransaction {
  /** Identifies the transaction in reports. */
  readonly name: string;
  readonly steps: readonly ListStep[];
  /** Earlier transactions of the same pipeline. Those that are acknowledged must take effect first. */
  readonly behind: readonly ListTransaction[];
  /** Logical times. `ended` counts only if the outcome is "done". */
  readonly began: number;
  ended: number;
  outcome: Outcome;
}

/** A step with its position in the history. */
interface Access {
  readonly transaction: ListTransaction;
  readonly position: number;
}

interface Append extends Access {
  readonly length: number | undefined;
}

interface Read extends Access {
  readonly elements: readonly number[];
}

interface List {
  readonly appends: Map<number, Append>;
  readonly reads: Read[];
  /** The longest read, which gives the order of the appends that it has seen. */
  order: readonly number[];
}

const INVARIANT = "strict serializability";

/**
 * Checks that a history of transactions on append-only lists is strictly serializable, by the method of Elle (Kingsbury
 * and Alvaro, 2020). A read shows the order of all earlier appends to its list, so the dependencies between
 * transactions follow without a search, and the history is valid exactly if they have no cycle.
 *
 * A transaction with an unknown outcome has committed if a read has seen one of its elements, and is ignored otherwise.
 */
export function checkSerializable(history: readonly ListTransaction[]): void {
  const committed = committedIn(history);
  const graph = new DependencyGraph(committed);
  for (const [key, list] of listsOf(committed)) addDependencies(graph, key, list);
  for (const transaction of committed) {
    for (const earlier of transaction.behind) {
      if (earlier.outcome === "done") graph.add(earlier, transaction, "was pipelined before");
    }
  }
  graph.addRealTimeOrder(({ outcome, ended }) => (outcome === "done" ? ended : undefined));
  const cycle = graph.findCycle();
  if (cycle === undefined) return;
  const lines = cycle.map(({ from, reason }) => `${describeTransaction(from)}\n    ${reason}`);
  throw new Violation(INVARIANT, `these transactions form a cycle:\n${lines.join("\n")} the first one`);
}

function committedIn(history: readonly ListTransaction[]): ListTransaction[] {
  const writers = new Map<number, ListTransaction>();
  for (const transaction of history) {
    for (const step of transaction.steps) if ("append" in step) writers.set(step.append, transaction);
  }
  const committed = new Set(history.filter(({ outcome }) => outcome === "done"));
  // The loop also visits the transactions that it adds.
  for (const reader of committed) {
    for (const element of reader.steps.flatMap((step) => ("read" in step ? (step.read ?? []) : []))) {
      const writer = writers.get(element);
      if (writer?.outcome === "refused") throw broken("a rejected transaction has taken effect", writer, reader);
      if (writer !== undefined) committed.add(writer);
    }
  }
  return [...committed];
}

function listsOf(committed: readonly ListTransaction[]): Map<string, List> {
  const lists = new Map<string, List>();
  for (const transaction of committed) {
    for (const [position, step] of transaction.steps.entries()) {
      const list: List = lists.get(step.key) ?? { appends: new Map(), reads: [], order: [] };
      lists.set(step.key, list);
      if ("append" in step) list.appends.set(step.append, { transaction, position, length: step.length });
      else if (step.read !== undefined) {
        list.reads.push({ transaction, position, elements: step.read });
        if (step.read.length > list.order.length) list.order = step.read;
      }
    }
  }
  return lists;
}

/** Adds the write-write, write-read and read-write dependencies of one list. */
function addDependencies(graph: DependencyGraph<ListTransaction>, key: string, list: List): void {
  const precedes = (first: Access | undefined, second: Access, reason: string): void => {
    if (first === undefined) return;
    if (first.transaction !== second.transaction) graph.add(first.transaction, second.transaction, reason);
    else if (first.position > second.position) throw broken(`the steps on ${key} are out of order`, first.transaction);
  };
  const seen = seenAppends(key, list);
  const unseen = [...list.appends.values()].filter((append) => !seen.includes(append));
  for (const [at, append] of seen.entries()) precedes(seen[at - 1], append, `appended to ${key} before`);
  for (const append of unseen) precedes(seen.at(-1), append, `appended to ${key} before`);
  for (const read of list.reads) {
    const { length } = read.elements;
    precedes(seen[length - 1], read, `appended an element of ${key} that was read by`);
    const next = seen[length];
    for (const append of next === undefined ? unseen : [next])
      precedes(read, append, `read ${key} without the append of`);
  }
}

/** Returns the appends that reads have seen, in their order. Throws if the replies do not agree on one order. */
function seenAppends(key: string, { appends, reads, order }: List): Append[] {
  const longest = reads.find(({ elements }) => elements === order)?.transaction as ListTransaction;
  for (const { transaction, elements } of reads) {
    if (elements.some((element, at) => element !== order[at])) {
      throw broken(`two reads of ${key} disagree about its beginning`, transaction, longest);
    }
  }
  return order.map((element, at) => {
    const append = appends.get(element);
    if (append === undefined) throw broken(`nobody has appended ${element} to ${key}`, longest);
    const { transaction, length = at + 1 } = append;
    if (order.indexOf(element) < at) throw broken(`an append to ${key} has taken effect twice`, transaction, longest);
    if (length !== at + 1) throw broken(`an append to ${key} has returned a wrong length`, transaction, longest);
    return append;
  });
}

const broken = (what: string, ...transactions: readonly ListTransaction[]): Violation =>
  new Violation(INVARIANT, [`${what}:`, ...transactions.map(describeTransaction)].join("\n"));

function describeTransaction({ name, began, ended, outcome, steps }: ListTransaction): string {
  const shown = steps.map((step) =>
    "append" in step
      ? `${step.key} += ${step.append} (${step.length ?? "?"})`
      : `${step.key} = [${step.read?.join() ?? "?"}]`,
  );
  return `  ${name}, ${outcome}, moments ${began} to ${ended}: ${shown.join("; ")}`;
}
