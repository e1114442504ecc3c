import { createCipheriv } from "node:crypto";

const WORDS =
  "order invoice shipped pending customer basket coupon address berlin lisbon osaka mobile premium trial".split(" ");
/** The start of the year 2100. */
const EXPIRY_MS = 4_102_444_800_000;

/**
 * Yields the commands that create the same keys in every run. Of 1,000 keys, 550 are JSON texts (200 with a TTL), 50
 * counters, 220 hashes, 70 lists, 50 sets, 55 small sorted sets, 4 sorted sets with 100 members, and one is a stream.
 */
export function* commandsOf(keys: number): Generator<string[]> {
  const cipher = createCipheriv("aes-128-ctr", Buffer.alloc(16), Buffer.alloc(16));
  let [noise, used] = [Buffer.alloc(0), 0];
  const below = (limit: number): number => {
    if (used === noise.length) [noise, used] = [cipher.update(Buffer.alloc(65_536)), 0];
    used += 4;
    return noise.readUInt32LE(used - 4) % limit;
  };
  const times = <T>(count: number, make: (at: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at));
  const words = (count: number): string => times(count, () => WORDS[below(WORDS.length)]).join(" ");
  const id = (): string => below(2 ** 32).toString(16);
  const user = () => ({ id: id(), name: words(2), email: `${id()}@example.com`, visits: below(1_000), token: id() });
  const text = (): string => JSON.stringify({ ...user(), note: words(4 + below(14)) });
  const fields = (): string[] =>
    Object.entries({ ...user(), city: words(1), createdAt: below(2 ** 31), note: words(4) })
      .flat()
      .map(String);
  const scored = (count: number): string[] => times(count, () => [String(below(100_000)), `player:${id()}`]).flat();
  for (let number = 0; number < keys; number += 1) {
    const rank = number % 1_000;
    if (rank < 350) yield ["SET", `cache:${number}`, text()];
    else if (rank < 550) yield ["SET", `session:${number}`, text(), "PXAT", String(EXPIRY_MS + below(86_400_000))];
    else if (rank < 600) yield ["SET", `counter:${number}`, String(below(1_000_000))];
    else if (rank < 820) yield ["HSET", `user:${number}`, ...fields()];
    else if (rank < 890) yield ["RPUSH", `feed:${number}`, ...times(5 + below(11), () => `${words(1)}:${id()}`)];
    else if (rank < 940) yield ["SADD", `tags:${number}`, ...times(5 + below(11), id)];
    else if (rank < 999) yield ["ZADD", `scores:${number}`, ...scored(rank < 995 ? 5 + below(11) : 100)];
    else yield* times(10, (at) => ["XADD", `events:${number}`, `${at + 1}-0`, "what", words(3)]);
  }
}
