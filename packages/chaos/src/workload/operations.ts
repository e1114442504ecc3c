import type { PlannedOperation } from "@sherd/sim/checkers";
import type { Random } from "@sherd/sim/world";
import type { LiveKey } from "./key-pool.ts";

const LONG_VALUE_PROBABILITY = 0.03;
const LONG_VALUE_BYTES = 100_000;
const VALUE_BYTES = 200;
/** The suffixes of the keys that share a hash tag and are used together. */
const KEY_SUFFIXES = ["a", "b", "c"] as const;

export function chooseOperation(random: Random, { kind, name }: LiveKey): PlannedOperation {
  const at = random.fraction();
  const one = (operation: PlannedOperation["kind"], valueBytes = 0): PlannedOperation => {
    return { kind: operation, keys: [name], valueBytes };
  };
  switch (kind) {
    case "counter":
      return one(at < 0.6 ? "incr" : "get");
    case "list":
      return one(at < 0.6 ? "append" : "get");
    case "register":
      if (at < 0.45) return one("get");
      return at < 0.9 ? one("set", valueBytes(random)) : one(at < 0.95 ? "del" : "exists");
    case "slot":
      return chooseInSlot(random, at, name);
  }
}

/** Chooses an operation on several keys of one slot. Multi-key operations must be atomic. */
function chooseInSlot(random: Random, at: number, tag: string): PlannedOperation {
  const all = KEY_SUFFIXES.map((suffix) => tag + suffix);
  const one = [random.pick(all)];
  const on = (kind: PlannedOperation["kind"], keys: readonly string[]): PlannedOperation => ({
    kind,
    keys,
    valueBytes: 0,
  });
  if (at < 0.2) return on("get", one);
  if (at < 0.4) return on("mget", all);
  if (at < 0.5) return on("exists", all);
  if (at < 0.6) return on("del", random.chance(0.5) ? all : one);
  if (at < 0.7) return on("mset", all);
  const operation = on("set", one);
  return at < 0.85 ? operation : { ...operation, only: random.chance(0.6) ? "nx" : "xx" };
}

function valueBytes(random: Random): number {
  return random.below(random.chance(LONG_VALUE_PROBABILITY) ? LONG_VALUE_BYTES : VALUE_BYTES);
}
