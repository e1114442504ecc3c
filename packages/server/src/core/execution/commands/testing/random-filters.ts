import fc from "fast-check";
import { type Command, call, KEYS, many, words } from "./random-commands.ts";

const key = fc.constantFrom(...KEYS);
const item = fc.nat(60).map(String);
const rate = words("0.5 0.01 1e-9");
/** The last capacity needs pages. */
const capacity = words("1 3 100 50000");

/**
 * Commands on Bloom filters. The reference servers lack them, so `families/bloom/filter.test.ts` checks them with a
 * model.
 */
export const bloomFilters: fc.Arbitrary<Command> = fc.oneof(
  call("bf.reserve", key, rate, capacity),
  call("bf.reserve", key, rate, capacity, words("expansion"), words("0 1 3")),
  call("bf.insert", key, words("capacity"), capacity, words("items"), item, many(item)),
  call("bf.add", key, item),
  call("bf.madd", key, item, many(item, 12)),
  call("bf.exists", key, item),
  call("bf.mexists", key, item, many(item, 12)),
  fc.oneof(call("bf.info", key), call("bf.card", key), call("bf.debug", key)),
  call("bf.scandump", key, words("0 1 9")),
  call("bf.loadchunk", key, words("1 3 9 10"), fc.constant("\xff\xff")),
  call("del", key),
);
