import type { Command, ExecOperation, Operation } from "./history.ts";

/**
 * The expiry of a value with a TTL, which may happen at any time after its SET, or never. The exact time is not
 * checked, because log time follows the leaders' clocks, which jump in the simulation. An expired value must never
 * reappear.
 */
export interface Expiry {
  readonly kind: "expiry";
  readonly outcome: "unknown";
  /** The value that expires. Null matches any value, and is used for a SET whose own outcome is unknown. */
  readonly value: string | null;
  readonly began: number;
  readonly ended: number;
  readonly behind: readonly [];
}

export type Step = Operation | Expiry;

/** Returns the expiries that may occur in a history. */
export function expiriesOf(history: readonly Operation[]): Expiry[] {
  return history.flatMap((operation): Expiry[] => {
    if (operation.kind !== "set" || operation.expiresMs === undefined || operation.outcome === "refused") return [];
    const { began } = operation;
    const of = (value: string | null): Expiry => ({
      kind: "expiry",
      outcome: "unknown",
      value,
      began,
      ended: Number.POSITIVE_INFINITY,
      behind: [],
    });
    return operation.outcome === "done" ? [of(operation.value)] : [of(operation.value), of(null)];
  });
}

/** A sequential specification: how operations change a state and what they return. States are immutable. */
export interface Model<State> {
  readonly initial: State;
  /** Returns the state after the operation, or undefined if the operation's result is impossible in `state`. */
  step(state: State, operation: Step): State | undefined;
  /** Returns a string that is equal for two states exactly if the states are equal. */
  nameOf(state: State): string;
  /**
   * Whether every successful write determines the new state regardless of the old one. If so, a write with an unknown
   * outcome matters only to the operation directly after it. Otherwise it may matter at any position.
   */
  readonly overwrites: boolean;
}

/** A single register. The state is the key's value, or null if the key does not exist. */
export const register: Model<string | null> = {
  initial: null,
  nameOf: (state) => (state === null ? "" : `=${state}`),
  overwrites: true,
  step(state, operation) {
    switch (operation.kind) {
      case "set":
        return operation.value;
      case "expiry":
        return operation.value === null || operation.value === state ? null : state;
      case "get":
        return operation.result === state ? state : undefined;
      case "exists":
        return operation.result === (state === null ? 0 : 1) ? state : undefined;
      case "del":
        return operation.outcome !== "done" || operation.result === (state === null ? 0 : 1) ? null : undefined;
      case "flush":
        return null;
      default:
        throw new RangeError(`${operation.kind} is no operation of a register`);
    }
  },
};

type Values = ReadonlyMap<string, string>;

/**
 * Several keys of one slot, with conditional writes and transactions. The state maps the existing keys to their values.
 */
export const values: Model<Values> = {
  initial: new Map(),
  nameOf: (state) => JSON.stringify([...state].sort(([left], [right]) => (left < right ? -1 : 1))),
  overwrites: false,
  step(state, operation) {
    if (operation.kind === "expiry") throw new RangeError("keys that expire are checked as registers");
    const answered = operation.outcome === "done";
    return operation.kind === "exec" ? stepExec(state, operation, answered) : stepValues(state, operation, answered);
  },
};

/** Applies one command. If `answered` is true, the recorded result must match the result in this state. */
function stepValues(state: Values, command: Command, answered: boolean): Values | undefined {
  const key = command.keys[0] as string;
  switch (command.kind) {
    case "set": {
      const fits = command.only === undefined || (command.only === "xx") === state.has(key);
      if (answered && command.result !== (fits ? 1 : 0)) return undefined;
      return fits ? new Map(state).set(key, command.value) : state;
    }
    case "get":
      return !answered || command.result === (state.get(key) ?? null) ? state : undefined;
    case "exists":
      return !answered || command.result === found(state, command.keys) ? state : undefined;
    case "mset":
      return new Map([...state, ...command.keys.map((name): [string, string] => [name, command.value])]);
    case "mget":
      return !answered || command.keys.every((name, at) => command.result[at] === (state.get(name) ?? null))
        ? state
        : undefined;
    case "del": {
      if (answered && command.result !== found(state, command.keys)) return undefined;
      return new Map([...state].filter(([name]) => !command.keys.includes(name)));
    }
    case "flush":
      return new Map();
    case "incr": {
      const count = Number(state.get(key) ?? "0") + 1;
      return answered && command.result !== count ? undefined : new Map(state).set(key, String(count));
    }
    default:
      throw new RangeError(`${command.kind} is no operation of this model`);
  }
}

/** Applies all commands of a transaction atomically if no watched key has changed, and none otherwise. */
function stepExec(state: Values, { commands, watched, result }: ExecOperation, answered: boolean): Values | undefined {
  if (answered && result === 0) return state;
  // A missing key counts as unchanged if it was also missing at WATCH (docs/use/command-differences.md), whatever was read in
  // between.
  const unchanged = watched.every(({ key, value }) => !state.has(key) || state.get(key) === value);
  if (!unchanged) return answered ? undefined : state;
  let after: Values | undefined = state;
  for (const command of commands) {
    after = stepValues(after, command, answered);
    if (after === undefined) return undefined;
  }
  return after;
}

const found = (state: Values, keys: readonly string[]): number => keys.filter((key) => state.has(key)).length;
