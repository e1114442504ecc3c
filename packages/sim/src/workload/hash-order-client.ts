import { latin1 } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import type { SimHost } from "../node/index.ts";
import { Violation, type World } from "../world/index.ts";
import { Caller } from "./caller.ts";
import type { Recorder } from "./recorder.ts";

export const ORDERED_KEYS = ["ordered:a", "ordered:b"] as const;
/** With these names, a hash grows to several pages, and stays within the thresholds for insertion order. */
const FIELDS = Array.from({ length: 60 }, (_, at) => `field-${at}`.padEnd(at, "x"));

/** Gives each new field a higher value than all earlier ones. The counter is negative, so that readers can skip it. */
const ADD = `for _, field in ipairs(ARGV) do
  redis.call('hsetnx', KEYS[1], field, -redis.call('hincrby', KEYS[1], 'counter', -1))
end`;

/**
 * Checks that small hashes keep their insertion order. Their positive values must ascend, whichever of the writes have
 * taken effect.
 */
export class HashOrderClient extends Caller {
  readonly #world: World;

  constructor(name: string, world: World, hosts: readonly SimHost[], recorder: Recorder) {
    super("hash order", name, [20, 300], world, hosts, recorder);
    this.#world = world;
  }

  protected choose(): readonly (readonly [string, ...string[]])[] {
    const { random } = this;
    const [key, other] = random.chance(0.5) ? ORDERED_KEYS : [ORDERED_KEYS[1], ORDERED_KEYS[0]];
    const field = (): string => random.pick(FIELDS);
    return [
      ["eval", ADD, "1", key, ...Array.from({ length: 6 }, field)],
      ["hincrby", key, field(), "0"],
      random.pick<readonly [string, ...string[]]>([
        ["hdel", key, field()],
        ["hdel", key, field(), field()],
        ["hpexpire", key, String(1 + random.below(500)), "fields", "2", field(), field()],
        ["copy", key, other, "replace"],
      ]),
      ["hvals", key],
    ];
  }

  protected checkReply(reply: Reply, isLast: boolean): void {
    if (!isLast || reply.type !== "array") return;
    const values = reply.items.map((item) => (item.type === "bulk" ? Number(latin1(item.bytes)) : 0));
    if (values.length > 2) this.#world.coverage.count("hash order: checked");
    if (values.filter((value) => value > 0).every((value, at, all) => value > (all[at - 1] ?? 0))) return;
    throw new Violation("a small hash keeps its insertion order", `${this.name} read ${values.join(" ")}`);
  }
}
