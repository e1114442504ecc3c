import { type SeededRandom, type Steps, sortedInSteps } from "../base/index.ts";
import { Arguments, badArguments, checkLimit, shown, unsupported } from "../search/index.ts";
import type { Budget } from "./budget.ts";
import { SAMPLE_MAX } from "./limits.ts";
import {
  bytesOf,
  compareValues,
  isAbsent,
  isList,
  numberOf,
  type Scalar,
  type Value,
  type ValueKeys,
} from "./values.ts";

export interface ReducerContext {
  readonly budget: Budget;
  readonly keys: ValueKeys;
  readonly random: SeededRandom;
}

/** The state of one reducer in one group. */
export interface Reducer {
  /** Gets a row's values of `ReducerCall.inputs`. */
  add(value: Value | undefined, by: Value | undefined): void;
  /** Long work that must precede `result`. */
  prepare?(): Steps;
  result(): Value;
}

export interface ReducerCall {
  readonly name: string;
  /** The names of up to two properties. COUNT alone has none. */
  readonly inputs: readonly string[];
  readonly create: (context: ReducerContext) => Reducer;
}

/** The memory of an entry of a Map or an array, with the room that it keeps for growth. */
const ENTRY_BYTES = 48;
const ITEM_WORK = 64;

class Count implements Reducer {
  #count = 0;

  add(): void {
    this.#count += 1;
  }

  result(): Value {
    return this.#count;
  }
}

/** It takes each item of a list, and skips absent values. */
abstract class ItemReducer implements Reducer {
  protected readonly context: ReducerContext;

  constructor(context: ReducerContext) {
    this.context = context;
  }

  add(value: Value | undefined): void {
    if (isList(value)) {
      this.context.budget.addRowWork(ITEM_WORK * value.length);
      for (const item of value) this.add(item);
    } else if (!isAbsent(value)) this.addItem(value);
  }

  protected abstract addItem(item: number | string): void;
  abstract result(): Value;
}

/** The deviation is that of a sample, by Welford's method. */
class Moments extends ItemReducer {
  readonly #wanted: "SUM" | "AVG" | "STDDEV";
  #count = 0;
  #sum = 0;
  #mean = 0;
  #squares = 0;

  constructor(context: ReducerContext, wanted: "SUM" | "AVG" | "STDDEV") {
    super(context);
    this.#wanted = wanted;
  }

  protected addItem(item: number | string): void {
    const number = numberOf(item);
    if (number === undefined) return;
    const distance = number - this.#mean;
    this.#count += 1;
    this.#sum += number;
    this.#mean += distance / this.#count;
    this.#squares += distance * (number - this.#mean);
  }

  result(): Value {
    if (this.#wanted === "STDDEV") return this.#count < 2 ? 0 : Math.sqrt(this.#squares / (this.#count - 1));
    return this.#wanted === "SUM" ? this.#sum : this.#sum / this.#count;
  }
}

/** Texts count only in a group without numbers. */
class Extreme extends ItemReducer {
  readonly #isMax: boolean;
  #best: Scalar = null;

  constructor(context: ReducerContext, isMax: boolean) {
    super(context);
    this.#isMax = isMax;
  }

  protected addItem(item: number | string): void {
    const [best, value] = [this.#best, numberOf(item) ?? item];
    if (Number.isNaN(value)) return;
    const isBetter =
      typeof value === typeof best ? compareValues(value, best, this.#isMax) < 0 : typeof best !== "number";
    if (!isBetter) return;
    this.context.budget.reserve(bytesOf(value) - bytesOf(best));
    this.#best = value;
  }

  result(): Value {
    return this.#best;
  }
}

class Distinct extends ItemReducer {
  readonly #keys: Set<Scalar> = new Set();
  readonly #items: Scalar[] | undefined;

  constructor(context: ReducerContext, isListed: boolean) {
    super(context);
    this.#items = isListed ? [] : undefined;
    context.budget.reserve(4 * ENTRY_BYTES);
  }

  protected addItem(item: number | string): void {
    const { size } = this.#keys;
    if (this.#keys.add(this.context.keys.of(item)).size === size) return;
    this.context.budget.reserve(ENTRY_BYTES + bytesOf(item));
    this.#items?.push(item);
  }

  result(): Value {
    return this.#items ?? this.#keys.size;
  }
}

/** The least number that is at least as large as the given share of all. */
class Quantile extends ItemReducer {
  readonly #share: number;
  #numbers: number[] = [];

  constructor(context: ReducerContext, share: number) {
    super(context);
    this.#share = share;
  }

  protected addItem(item: number | string): void {
    const number = numberOf(item);
    if (number === undefined || Number.isNaN(number)) return;
    this.context.budget.reserve(ENTRY_BYTES);
    this.#numbers.push(number);
  }

  *prepare(): Steps {
    this.#numbers = yield* sortedInSteps(this.#numbers, (one, other) => {
      this.context.budget.addWork(ITEM_WORK);
      return one < other ? -1 : Number(one > other);
    });
  }

  result(): Value {
    // A product such as 0.07 * 100 is slightly more than the integer that is meant.
    const rank = Math.ceil(this.#share * this.#numbers.length * (1 - 2 * Number.EPSILON));
    return this.#numbers[Math.max(0, rank - 1)] ?? Number.NaN;
  }
}

class Sample extends ItemReducer {
  readonly #size: number;
  readonly #items: Scalar[] = [];
  #seen = 0;

  constructor(context: ReducerContext, size: number) {
    super(context);
    this.#size = size;
  }

  protected addItem(item: number | string): void {
    const at = this.#seen < this.#size ? this.#seen : this.context.random.below(this.#seen + 1);
    this.#seen += 1;
    if (at >= this.#size) return;
    this.context.budget.reserve(bytesOf(item) - bytesOf(this.#items[at]));
    this.#items[at] = item;
  }

  result(): Value {
    return this.#items;
  }
}

/** Without BY, all rows are tied, so the first one stays. */
class First implements Reducer {
  readonly #budget: Budget;
  readonly #isDescending: boolean;
  #value: Value | undefined;
  #by: Value | undefined;
  #bytes = 0;

  constructor({ budget }: ReducerContext, isDescending: boolean) {
    this.#budget = budget;
    this.#isDescending = isDescending;
  }

  add(value: Value | undefined, by: Value | undefined): void {
    if (this.#value !== undefined && compareValues(by, this.#by, this.#isDescending) >= 0) return;
    const bytes = bytesOf(value) + bytesOf(by);
    this.#budget.addWork(bytes);
    this.#budget.reserve(bytes - this.#bytes);
    this.#bytes = bytes;
    this.#value = value ?? null;
    this.#by = by;
  }

  result(): Value {
    return this.#value ?? null;
  }
}

const withoutAt = (name: string): string => name.replace(/^@/, "");

/** Reads the arguments that follow the first property, and adds any further property to `inputs`. */
function readCreator(reducer: string, list: Arguments, inputs: string[]): ReducerCall["create"] {
  switch (reducer) {
    case "SUM":
    case "AVG":
    case "STDDEV":
      return (context) => new Moments(context, reducer);
    case "MIN":
    case "MAX":
      return (context) => new Extreme(context, reducer === "MAX");
    case "QUANTILE": {
      const share = numberOf(list.name(reducer)) ?? -1;
      if (share < 0 || share > 1) throw badArguments(reducer, "Percentage must be between 0.0 and 1.0");
      return (context) => new Quantile(context, share);
    }
    case "RANDOM_SAMPLE": {
      const size = list.count(reducer);
      checkLimit(size, SAMPLE_MAX, "values in a sample");
      return (context) => new Sample(context, size);
    }
    case "FIRST_VALUE": {
      if (list.take("BY")) inputs.push(withoutAt(list.name(reducer)));
      const isDescending = inputs.length > 1 && !list.take("ASC") && list.take("DESC");
      return (context) => new First(context, isDescending);
    }
    default:
      return (context) => new Distinct(context, reducer === "TOLIST");
  }
}

const REDUCERS =
  "COUNT COUNT_DISTINCT COUNT_DISTINCTISH TOLIST SUM AVG STDDEV MIN MAX QUANTILE RANDOM_SAMPLE FIRST_VALUE".split(" ");

/** Reads what follows REDUCE. */
export function readReducer(input: Arguments): ReducerCall {
  const reducer = input.keyword("REDUCE");
  if (!REDUCERS.includes(reducer)) throw unsupported(`the reducer ${shown(reducer)}`);
  const args = input.list(reducer, 4);
  const list = new Arguments(args);
  const inputs = reducer === "COUNT" ? [] : [withoutAt(list.name(reducer))];
  const create = reducer === "COUNT" ? () => new Count() : readCreator(reducer, list, inputs);
  if (!list.isDone) throw badArguments(reducer, `Unknown argument \`${shown(list.name(reducer))}\``);
  if (input.take("AS")) return { name: input.name("AS"), inputs, create };
  const words = new Arguments(args);
  const name = `__generated_alias${reducer}${args.map(() => withoutAt(words.name(reducer))).join(",")}`;
  return { name: name.replace(/[A-Z]+/g, (letters) => letters.toLowerCase()), inputs, create };
}
