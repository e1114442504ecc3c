import type { Reply } from "sherd/core/execution/commands";
import type { SimHost } from "../node/index.ts";
import { Violation, type World } from "../world/index.ts";
import { Caller } from "./caller.ts";
import type { Recorder } from "./recorder.ts";

/** With two shards or more, these keys begin in different ones. */
export const TIMED_KEYS = ["{a}times", "{b}times"] as const;

/**
 * Returns 1 if a key has seen the time in one of its last runs. Older ones do not count, because clocks that have been
 * set back by many seconds pass their times again.
 */
const RECORD = `local time = table.concat(redis.call('time'), '.')
local isRepeated = 0
for _, key in ipairs(KEYS) do
  if redis.call('lpos', key, time) then isRepeated = 1 end
  redis.call('lpush', key, time)
  redis.call('ltrim', key, 0, 15)
end
return isRepeated`;

/** Checks that no two scripts on a key get the same `TIME`, on a shard or the coordinator. */
export class ScriptTimeClient extends Caller {
  readonly #world: World;

  constructor(name: string, world: World, hosts: readonly SimHost[], recorder: Recorder) {
    super("script time", name, [1, 150], world, hosts, recorder);
    this.#world = world;
  }

  protected choose(): readonly (readonly [string, ...string[]])[] {
    const { random } = this;
    return Array.from({ length: 1 + random.below(4) }, () =>
      random.chance(0.3) ? ["eval", RECORD, "2", ...TIMED_KEYS] : ["eval", RECORD, "1", random.pick(TIMED_KEYS)],
    );
  }

  protected checkReply(reply: Reply): void {
    if (reply.type !== "integer") return;
    this.#world.coverage.count("script time: checked");
    if (reply.value !== 0)
      throw new Violation("scripts on a key get distinct times", `${this.name} got a repeated one`);
  }
}
