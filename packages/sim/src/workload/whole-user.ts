import { latin1 } from "sherd/core/base";
import type { Reply } from "sherd/core/command";
import type { Machine } from "../node/index.ts";
import { Violation, type World } from "../world/index.ts";
import { Caller } from "./caller.ts";
import type { Recorder } from "./recorder.ts";

/** These keys are always written together, with the same value. */
export const WHOLE_KEYS: readonly string[] = Array.from({ length: 8 }, (_, at) => `{whole}${at}`);

export type WholeHabit = "writes" | "reads";

/**
 * Checks that transactions read atomically. Writers set all keys with one MSET. Readers GET each key in one
 * transaction, which a node with small limits runs in several time slices, and must see equal values.
 */
export class WholeUser extends Caller {
  readonly #habit: WholeHabit;
  #written = 0;

  constructor(name: string, habit: WholeHabit, world: World, machines: readonly Machine[], recorder: Recorder) {
    super("whole user", name, [1, 30], world, machines, recorder);
    this.#habit = habit;
  }

  protected choose(): readonly (readonly [string, ...string[]])[] {
    if (this.#habit === "reads") return [["multi"], ...WHOLE_KEYS.map((key) => ["get", key] as const), ["exec"]];
    this.#written += 1;
    return [["mset", ...WHOLE_KEYS.flatMap((key) => [key, `${this.name}-${this.#written}`])]];
  }

  protected judge(reply: Reply, isLast: boolean): void {
    if (this.#habit !== "reads" || !isLast || reply.type !== "array") return;
    const values = reply.items.map((item) => (item.type === "bulk" ? latin1(item.bytes) : item.type));
    if (values.length === WHOLE_KEYS.length && new Set(values).size === 1) return;
    throw new Violation("a transaction reads one consistent state", `${this.name}: ${values.join(" ")}`);
  }
}
