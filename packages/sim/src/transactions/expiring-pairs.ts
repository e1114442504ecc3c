import { type Random, Violation } from "../world/index.ts";
import { multi, type Program, sendOne, show, type WorkloadOptions } from "./exchange.ts";

const TTL_MS = [20, 600] as const;
/** A round ends after this many reads, even if its keys are still alive. */
const READS_MAX = 12;

/**
 * Creates two keys with one expiry time, usually in different shards, and reads them until both have expired. The
 * shards' clocks differ, so one key may expire first. But a transaction must see both keys or none, and a key that any
 * read has found expired must never come back. `name` must be new.
 */
export function* expiringPair(options: WorkloadOptions, random: Random, name: string): Program {
  const keys = [`${name}:a`, `${name}:b`];
  const ttlMs = String(Math.ceil(random.between(...TTL_MS)));
  const lowerings = options.lowerings?.();
  const created = yield* sendOne(options, multi(keys.map((key) => ["set", key, "1", "px", ttlMs])));
  if (created.outcome !== "done") return;
  const expiredBy = new Map<string, string>();
  let readsAfterExpiry = 0;
  for (let reads = 0; reads < READS_MAX && readsAfterExpiry < keys.length; reads += 1) {
    if (expiredBy.size === keys.length) readsAfterExpiry += 1;
    const asked = random.chance(0.4) ? keys : [random.pick(keys)];
    const commands = asked.map((key) => ["get", key]);
    const request = asked.length === 1 ? commands : multi(commands);
    const result = yield* sendOne(options, request);
    if (result.outcome !== "done") continue;
    const values = [result.reply].flat();
    // A shard that lowers its log time deletes what had expired by that time, which the other may never have reached.
    if (new Set(values).size > 1 && options.lowerings?.() === lowerings) {
      throw new Violation(
        "a transaction checks expiry against one time",
        `${show(request)} found only one of its keys`,
      );
    }
    for (const [at, key] of asked.entries()) {
      const earlier = expiredBy.get(key);
      if (values[at] === null) expiredBy.set(key, earlier ?? show(request));
      else if (earlier !== undefined) {
        throw new Violation("an expired key never reappears", `${show(request)} found ${key} after ${earlier} did not`);
      }
    }
  }
  if (expiredBy.size > 0) options.count("expiring pair: seen to expire");
}
