import { latin1 } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import type { SimHost } from "../node/index.ts";
import { Violation, type World } from "../world/index.ts";
import { Caller } from "./caller.ts";
import type { Recorder } from "./recorder.ts";

/** These keys are always written together, with the same value. */
export const ATOMIC_KEYS: readonly string[] = Array.from({ length: 8 }, (_, at) => `{whole}${at}`);

export type AtomicReadRole = "writes" | "reads";

/**
 * Checks that transactions read atomically. Writers set all keys with one MSET. Readers GET each key in one
 * transaction, which a node with small limits runs in several time slices, and must see equal values.
 */
export class AtomicReadClient extends Caller {
  readonly #role: AtomicReadRole;
  #written = 0;

  constructor(name: string, role: AtomicReadRole, world: World, hosts: readonly SimHost[], recorder: Recorder) {
    super("whole user", name, [1, 30], world, hosts, recorder);
    this.#role = role;
  }

  protected choose(): readonly (readonly [string, ...string[]])[] {
    if (this.#role === "reads") return [["multi"], ...ATOMIC_KEYS.map((key) => ["get", key] as const), ["exec"]];
    this.#written += 1;
    return [["mset", ...ATOMIC_KEYS.flatMap((key) => [key, `${this.name}-${this.#written}`])]];
  }

  protected checkReply(reply: Reply, isLast: boolean): void {
    if (this.#role !== "reads" || !isLast || reply.type !== "array") return;
    const values = reply.items.map((item) => (item.type === "bulk" ? latin1(item.bytes) : item.type));
    if (values.length === ATOMIC_KEYS.length && new Set(values).size === 1) return;
    throw new Violation("a transaction reads one consistent state", `${this.name}: ${values.join(" ")}`);
  }
}
