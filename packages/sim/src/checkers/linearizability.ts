import { isRead, type Operation } from "./history.ts";
import { expiriesOf, type Model, register, type Step, values } from "./models.ts";
import { changesNothing, overwrites, unobservedWrites } from "./reductions.ts";
import { checkSequence } from "./sequence.ts";

export type Verdict =
  | { readonly linearizable: true }
  | {
      readonly linearizable: false;
      /** The longest valid order of a part of the history. */
      readonly explained: readonly Operation[];
      /** The operations of which one had to come next, although none is consistent with `explained`. */
      readonly stuck: readonly Operation[];
    }
  /** The search exceeded its limit, so the history is undecided. */
  | { readonly linearizable: undefined };

/** A candidate for the next position in the order. */
interface Choice<State> {
  readonly operation: IndexedStep;
  /** An operation with an unknown outcome that is assumed to take effect immediately before `operation`. */
  readonly unseen: IndexedStep | undefined;
  readonly after: State;
}

/** A frame of the backtracking stack: the candidates for one position, and the next one to try. */
interface Frame<State> {
  readonly choices: readonly Choice<State>[];
  next: number;
  readonly before: State;
}

/** The operations that may come next, and the earliest completion time among them. */
interface Open {
  readonly operations: readonly IndexedStep[];
  readonly endMs: number;
}

interface IndexedStep {
  readonly operation: Step;
  /** The operation's index in the bit set of linearized operations. */
  readonly at: number;
}

/** The number of search steps after which a history counts as undecided. */
const SEARCH_MAX = 500_000;

/**
 * Checks whether the history of one key, or of keys of one slot that are used together, is linearizable. The kinds of
 * its operations determine which model is used.
 */
export function checkKey(history: readonly Operation[], searchMax: number = SEARCH_MAX): Verdict {
  if (history.some(({ kind }) => kind === "incr" || kind === "append")) return checkSequence(history);
  const plain = history.every(
    (operation) =>
      operation.kind !== "mset" &&
      operation.kind !== "mget" &&
      operation.kind !== "exec" &&
      (operation.kind === "flush" || (operation.keys.length === 1 && operation.keys[0] === operation.key)) &&
      !("only" in operation),
  );
  return plain ? search(register, history, searchMax) : search(values, history, searchMax);
}

/**
 * The linearizability search of Wing and Gong, with Lowe's memoization of (linearized operations, state), as in
 * Porcupine.
 *
 * Rejected operations never take effect. Operations with an unknown outcome may take effect at any later time, or
 * never. In a model whose writes overwrite the state, such a write matters only if the very next operation observes it,
 * so it is placed only directly before an operation that needs it. In other models it is placed on its own, but only
 * where it changes the state.
 *
 * An outage leaves dozens of overlapping operations, too many to try in every order. The search therefore tries only
 * one of each set of equivalent orders:
 * - An operation that is valid now and changes nothing is taken at once, because it cannot affect later ones.
 * - Among unknown writes with the same effect, the first is taken. The others can take its role later.
 * - An unobserved write is placed as early as possible, directly before another write (`unobservedWrites`).
 */
function search<State>(model: Model<State>, history: readonly Operation[], searchMax: number): Verdict {
  return new Search(model, history, searchMax).run();
}

const isOperation = (step: Step): step is Operation => step.kind !== "expiry";
const endsOneValue = ({ operation }: IndexedStep): boolean => operation.kind === "expiry" && operation.value !== null;

class Search<State> {
  readonly #model: Model<State>;
  readonly #searchMax: number;
  /** The acknowledged operations, in invocation order. */
  readonly #definite: readonly IndexedStep[];
  /**
   * The steps with an unknown outcome. Expiries of a specific value come first, because the other steps can substitute
   * for them, but not the reverse.
   */
  readonly #unknown: readonly IndexedStep[];
  readonly #unobserved: ReadonlySet<Step>;
  readonly #indexedOf: Map<Step, IndexedStep> = new Map();
  readonly #done: Uint32Array;
  readonly #seen: Set<string> = new Set();
  readonly #stack: Frame<State>[] = [];
  /** All operations in `#definite` before this index are linearized. */
  #firstOpen = 0;
  #doneCount = 0;
  #state: State;
  #searched = 0;
  #best: { readonly explained: readonly Operation[]; readonly stuck: readonly Operation[] } = {
    explained: [],
    stuck: [],
  };

  constructor(model: Model<State>, history: readonly Operation[], searchMax: number) {
    this.#model = model;
    this.#state = model.initial;
    this.#searchMax = searchMax;
    const relevant = history.filter(
      (operation) => operation.outcome === "done" || (!isRead(operation) && operation.outcome !== "refused"),
    );
    const indexed = [...relevant, ...expiriesOf(relevant)]
      .sort((left, right) => left.began - right.began)
      .map((operation, at): IndexedStep => ({ operation, at }));
    for (const one of indexed) this.#indexedOf.set(one.operation, one);
    this.#definite = indexed.filter(({ operation }) => operation.outcome === "done");
    const unknown = indexed.filter(({ operation }) => operation.outcome !== "done");
    this.#unknown = [...unknown.filter(endsOneValue), ...unknown.filter((one) => !endsOneValue(one))];
    this.#unobserved = model.overwrites ? unobservedWrites(model, relevant) : new Set();
    this.#done = new Uint32Array(Math.ceil(indexed.length / 32));
  }

  run(): Verdict {
    this.#enter();
    while (this.#doneCount < this.#definite.length) {
      const frame = this.#stack.at(-1);
      if (frame === undefined) return { linearizable: false, ...this.#best };
      this.#searched += 1;
      if (this.#searched > this.#searchMax) return { linearizable: undefined };
      const choice = frame.choices[frame.next];
      if (choice === undefined) {
        this.#stack.pop();
        const last = this.#stack.at(-1);
        if (last !== undefined) this.#backtrack(last);
      } else {
        frame.next += 1;
        this.#take(choice);
      }
    }
    return { linearizable: true };
  }

  #take({ operation, unseen, after }: Choice<State>): void {
    this.#setLinearized(operation, true);
    if (unseen !== undefined) this.#setLinearized(unseen, true);
    if (operation.operation.outcome === "done") this.#doneCount += 1;
    this.#state = after;
    const memory = `${this.#done.join()}|${this.#model.nameOf(after)}`;
    if (this.#seen.has(memory)) {
      this.#backtrack(this.#stack.at(-1) as Frame<State>);
      return;
    }
    this.#seen.add(memory);
    this.#enter();
  }

  /** Undoes the last choice at this position. */
  #backtrack(frame: Frame<State>): void {
    const { operation, unseen } = frame.choices[frame.next - 1] as Choice<State>;
    this.#setLinearized(operation, false);
    if (unseen !== undefined) this.#setLinearized(unseen, false);
    if (operation.operation.outcome === "done") this.#doneCount -= 1;
    this.#state = frame.before;
    this.#firstOpen = 0;
  }

  #enter(): void {
    const open = this.#open();
    const choices = this.#choicesAmong(open);
    if (choices.length === 0 && this.#stack.length >= this.#best.explained.length) {
      const explained = this.#stack
        .map(({ choices: made, next }) => (made[next - 1] as Choice<State>).operation.operation)
        .filter(isOperation);
      this.#best = { explained, stuck: open.operations.map(({ operation }) => operation).filter(isOperation) };
    }
    this.#stack.push({ choices, next: 0, before: this.#state });
  }

  #choicesAmong({ operations, endMs }: Open): Choice<State>[] {
    const next = operations.filter(({ operation }) => this.#mayFollow(operation));
    const idle = next.find(
      ({ operation }) => changesNothing(operation) && this.#model.step(this.#state, operation) !== undefined,
    );
    if (idle !== undefined) return [{ operation: idle, unseen: undefined, after: this.#state }];
    const choices: Choice<State>[] = [];
    const unobserved = next.find(({ operation }) => this.#unobserved.has(operation));
    for (const indexed of next) {
      if (unobserved !== undefined && indexed !== unobserved && overwrites(indexed.operation)) continue;
      this.#choicesOf(indexed, endMs, choices);
    }
    if (!this.#model.overwrites) this.#unseenChoices(endMs, choices);
    return choices;
  }

  /** Returns the acknowledged operations that may come next: those invoked before any remaining one completed. */
  #open(): Open {
    const operations: IndexedStep[] = [];
    let endMs = Number.POSITIVE_INFINITY;
    while (this.#firstOpen < this.#definite.length && this.#isDone(this.#definite[this.#firstOpen] as IndexedStep)) {
      this.#firstOpen += 1;
    }
    for (let at = this.#firstOpen; at < this.#definite.length; at += 1) {
      const indexed = this.#definite[at] as IndexedStep;
      if (this.#isDone(indexed)) continue;
      if (indexed.operation.began > endMs) break;
      endMs = Math.min(endMs, indexed.operation.ended);
      operations.push(indexed);
    }
    return { operations, endMs };
  }

  #choicesOf(indexed: IndexedStep, endMs: number, choices: Choice<State>[]): void {
    const { operation } = indexed;
    const after = this.#model.step(this.#state, operation);
    if (after !== undefined) {
      choices.push({ operation: indexed, unseen: undefined, after });
      return;
    }
    if (!this.#model.overwrites) return;
    const tried = new Set<string>();
    for (const unseen of this.#unknown) {
      if (unseen.operation.began > endMs || this.#isDone(unseen)) continue;
      const between = this.#model.step(this.#state, unseen.operation);
      const seen = between === undefined ? undefined : this.#model.step(between, operation);
      if (between === undefined || seen === undefined) continue;
      const name = this.#model.nameOf(between);
      if (tried.has(name)) continue;
      tried.add(name);
      choices.push({ operation: indexed, unseen, after: seen });
    }
  }

  #unseenChoices(endMs: number, choices: Choice<State>[]): void {
    const before = this.#model.nameOf(this.#state);
    for (const indexed of this.#unknown) {
      if (indexed.operation.began > endMs || this.#isDone(indexed)) continue;
      const after = this.#model.step(this.#state, indexed.operation);
      if (after === undefined || this.#model.nameOf(after) === before) continue;
      choices.push({ operation: indexed, unseen: undefined, after });
    }
  }

  /** Whether all acknowledged predecessors of the step on its connection are linearized. */
  #mayFollow({ behind }: Step): boolean {
    return behind.every((before) => {
      if (before.outcome !== "done") return this.#mayFollow(before);
      const indexed = this.#indexedOf.get(before);
      return indexed === undefined || this.#isDone(indexed);
    });
  }

  #isDone({ at }: IndexedStep): boolean {
    return (((this.#done[at >>> 5] as number) >>> (at & 31)) & 1) === 1;
  }

  #setLinearized({ at }: IndexedStep, done: boolean): void {
    const word = this.#done[at >>> 5] as number;
    const bit = 1 << (at & 31);
    this.#done[at >>> 5] = done ? word | bit : word & ~bit;
  }
}
