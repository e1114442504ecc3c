import type { Base, Command, ExecOperation, Operation, Outcome, Watched } from "./history.ts";

/** A planned operation. Its values are derived from the operation's id, so no value is ever written twice. */
export interface PlannedOperation extends PlannedCommand {
  /** The commands of a transaction. */
  readonly commands?: readonly (PlannedCommand & { readonly kind: Command["kind"] })[] | undefined;
  readonly watched?: readonly Watched[] | undefined;
  readonly kind: Operation["kind"];
}

interface PlannedCommand {
  readonly kind: Operation["kind"];
  /** All keys are in one slot. */
  readonly keys: readonly string[];
  readonly only?: "nx" | "xx" | undefined;
  readonly expiresMs?: number | undefined;
  /** The minimum length of a SET's value. */
  readonly valueBytes?: number | undefined;
}

/** The fixed length of the pieces that APPEND adds, which are zero-padded operation ids. */
const PIECE_BYTES = 8;

/** Records the invocation and completion of operations, grouped into histories. */
export class Histories {
  readonly #nowMs: () => number;
  readonly #moment: () => number;
  readonly #byKey: Map<string, Operation[]> = new Map();
  readonly #all: Operation[] = [];
  readonly #flushes: Operation[] = [];
  readonly #open: Set<Operation> = new Set();

  /** `moment` is a logical clock, which must return a larger value on every call. */
  constructor(nowMs: () => number, moment: () => number) {
    this.#nowMs = nowMs;
    this.#moment = moment;
  }

  get operations(): number {
    return this.#all.length;
  }

  get open(): ReadonlySet<Operation> {
    return this.#open;
  }

  /** The names of the histories, in the order of their first operations. */
  get keys(): readonly string[] {
    return [...this.#byKey.keys()];
  }

  /** Returns a history in invocation order. Every history includes all FLUSHALL operations. */
  of(key: string): readonly Operation[] {
    const own = this.#byKey.get(key) ?? [];
    if (this.#flushes.length === 0) return own;
    return [...own, ...this.#flushes].sort((left, right) => left.began - right.began);
  }

  /** Returns the operation that wrote a value. Each value starts with its writer's id. */
  writerOf(value: string): Operation | undefined {
    return this.#all[Number.parseInt(value, 10) - 1];
  }

  /**
   * Records an invocation. Call it before sending the command. `key` names the history, and `behind` lists the
   * operations that must take effect earlier.
   */
  begin(client: string, key: string, planned: PlannedOperation, behind: readonly Operation[] = []): Operation {
    const operation = this.#begin(client, key, planned, behind);
    const history = this.#byKey.get(key);
    if (history === undefined) this.#byKey.set(key, [operation]);
    else history.push(operation);
    return operation;
  }

  /** Records the invocation of a FLUSHALL. */
  beginFlush(client: string): Operation {
    const operation = this.#begin(client, "", { kind: "flush", keys: [] }, []);
    this.#flushes.push(operation);
    return operation;
  }

  #begin(client: string, key: string, planned: PlannedOperation, behind: readonly Operation[]): Operation {
    const id = this.#all.length + 1;
    const base: Base = {
      id,
      client,
      key,
      keys: planned.keys,
      began: this.#moment(),
      beganMs: this.#nowMs(),
      ended: Number.POSITIVE_INFINITY,
      endedMs: Number.POSITIVE_INFINITY,
      outcome: "open",
      behind,
    };
    const operation =
      planned.kind === "exec" ? makeExec(base, planned) : { ...base, ...makeCommand(planned.kind, planned, `${id}`) };
    this.#all.push(operation);
    this.#open.add(operation);
    return operation;
  }

  /** Records a completion. Call it after storing the result in the operation, or when no reply will come. */
  end(operation: Operation, outcome: Exclude<Outcome, "open">): void {
    operation.outcome = outcome;
    operation.endedMs = this.#nowMs();
    if (outcome !== "unknown") operation.ended = this.#moment();
    this.#open.delete(operation);
  }
}

function makeExec(base: Base, { commands = [], watched = [] }: PlannedOperation): ExecOperation {
  const made = commands.map((command, at) => makeCommand(command.kind, command, `${base.id}:${at}`));
  return { ...base, kind: "exec", commands: made, watched, result: 0 };
}

function makeCommand(
  kind: Command["kind"],
  { keys, only, expiresMs, valueBytes = 0 }: PlannedCommand,
  number: string,
): Command {
  switch (kind) {
    case "set": {
      const conditions = { ...(only && { only }), ...(expiresMs && { expiresMs }) };
      return { keys, kind, value: number.padEnd(valueBytes, "."), ...conditions, result: 0 };
    }
    case "append":
      return { keys, kind, value: number.padStart(PIECE_BYTES, "0"), result: 0 };
    case "mset":
      return { keys, kind, value: number, result: 0 };
    case "mget":
      return { keys, kind, result: [] };
    case "get":
      return { keys, kind, result: null };
    default:
      return { keys, kind, result: 0 };
  }
}
