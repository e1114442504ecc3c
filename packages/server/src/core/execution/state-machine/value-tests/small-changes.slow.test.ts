import fc from "fast-check";
import { expect, test } from "vitest";
import { latin1, latin1Bytes } from "../../../base/index.ts";
import { scaled } from "../../../base/testing/scale.ts";
import type { RangeResult } from "../../../env/index.ts";
import { prefixStart } from "../../../storage/store/engine-format.ts";
import { commandByName } from "../../commands/index.ts";
import type { Command } from "../../commands/testing/random-commands.ts";
import { anyOnStreams } from "../../commands/testing/random-streams.ts";
import { hashes, hashesWithEnds, lists, sets, sortedSets } from "../../commands/testing/random-values.ts";
import { Entries, isAdmitted, Replica } from "../testing/replica.ts";

/** All that the engine has of the replica, once it was flushed. */
function bytesOf(replica: Replica): Map<string, string> {
  replica.flush();
  const { world, keyspace } = replica;
  const [from, to] = [0, 1].map((more) => prefixStart(keyspace.prefix + more)) as [Uint8Array, Uint8Array];
  const all = { from, to, rowsMax: Number.MAX_SAFE_INTEGER, bytesMax: Number.MAX_SAFE_INTEGER, values: true };
  const { rows } = world.get<RangeResult>((done) => world.engine.range(all, done));
  return new Map(rows.map(([key, value]) => [latin1(key), latin1(value as Uint8Array)]));
}

const isWrite = (command: Command): boolean =>
  commandByName(latin1Bytes(command[0] as string))?.flags.includes("write") === true && isAdmitted(command);

const MEMBERS = 300;
const member = fc.nat(MEMBERS).map((n) => `member-${n}`);
const text = fc.nat(120).map((n) => "v".repeat(n + 1));
const score = fc.integer({ min: -40, max: 40 }).map(String);
const key = fc.constantFrom("{k}a", "{k}b");
const of = (name: string, ...rest: fc.Arbitrary<string>[]): fc.Arbitrary<Command> =>
  fc.tuple(fc.constant(name), key, ...rest);
const { oneof, constant } = fc;

/** A collection of several pages, and commands that add, change or (more often) remove one element in place. */
const FAMILIES = {
  hashes: [
    "hset",
    (n: number) => `member-${n} v`,
    oneof(
      of("hset", member, oneof(text, score)),
      of("hincrby", member, score),
      of("hincrby", constant("sum"), constant("499999999999999")),
      of("hdel", member),
      of("hdel", member),
      of("hdel", member),
    ),
  ],
  lists: [
    "rpush",
    (n: number) => `${n}`.repeat(9),
    oneof(of("lpush", text), of("rpush", text), of("lpop"), of("rpop")),
  ],
  sets: ["sadd", (n: number) => `member-${n}`, oneof(of("sadd", member), of("srem", member), of("srem", member))],
  "sorted sets": [
    "zadd",
    (n: number) => `${n % 50} member-${n}`,
    oneof(of("zadd", score, member), of("zincrby", constant("0.25"), member), of("zrem", member)),
  ],
  // The first entry has them all.
  streams: [
    "xadd",
    (n: number) => `${n === 0 ? "* " : ""}name-${n} v`,
    oneof(
      of("xadd", constant("*"), constant("name"), text),
      of("xadd", constant("maxlen"), constant("~"), constant("20"), constant("*"), constant("name"), text),
      of("xadd", constant("maxlen"), constant("200"), constant("*"), constant("name"), text),
    ),
  ],
} as const;

test.each([
  ["hashes", hashes],
  ["hashes", hashesWithEnds],
  ["lists", lists],
  ["sets", sets],
  ["sorted sets", sortedSets],
  ["streams", anyOnStreams],
] as const)("a command leaves the same bytes alone and in a transaction: %s", (family, others) => {
  const [name, memberOf, small] = FAMILIES[family];
  const filling = `${name} {k}a ${Array.from({ length: MEMBERS }, (_, n) => memberOf(n)).join(" ")}`;
  const command = oneof({ weight: 30, arbitrary: small }, { weight: 1, arbitrary: others });
  fc.assert(
    fc.property(fc.array(command.filter(isWrite), { minLength: 100, maxLength: 600 }), (commands) => {
      const lines = [filling, ...commands.map((argv) => argv.join(" "))];
      const [alone, together] = [new Entries().raise(), new Entries().raise()];
      alone.add(...lines);
      together.add(...lines.map((line) => `exec ${line}`));
      const [one, other] = [alone, together].map((log) => {
        const replica = new Replica(1 << 30, {}, 65_536);
        replica.apply(log);
        return bytesOf(replica);
      });
      expect(one).toEqual(other);
    }),
    { numRuns: scaled(7) },
  );
});
