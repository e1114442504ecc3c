/**
 * An exception in the state machine stops every replica, and stops it again at each replay of the log. This test gives
 * extreme values to the numeric arguments of commands, and then uses, copies and reloads what they have stored.
 */

import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { LEVELS, latin1Bytes } from "../../../base/index.ts";
import { scaled } from "../../../base/testing/scale.ts";
import { Entries, isAdmitted, Replica } from "../testing/replica.ts";

const EXTREMES = [
  ...[0n, -1n, 2n ** 31n, 2n ** 32n, 2n ** 48n, 2n ** 53n - 1n, 2n ** 53n, -(2n ** 53n), 2n ** 53n / 1000n].map(String),
  ...[-(2n ** 63n), 1n - 2n ** 63n, 2n ** 63n - 1n, 2n ** 63n / 1000n, 2n ** 64n - 1n].map(String),
  ..."1e308 -1e308 inf -inf nan".split(" "),
];

/** In these lines, `K` and `D` are keys. A case replaces numbers in one of the `writes`. */
interface Family {
  readonly setup: string;
  readonly writes: string;
  readonly uses: string;
}

const TTLS = ["ex", "px", "exat", "pxat"];
const each = (words: readonly string[], line: (word: string) => string): string => words.map(line).join(";");

const FAMILIES: Record<string, Family> = {
  strings: {
    setup: "set K 5",
    writes: `set K 1; incrby K 1; decrby K 1; incrbyfloat K 1; setrange K 1 x; setbit K 1 1; setex K 9 v; psetex K 9 v;
      ${each(TTLS, (ttl) => `set K v ${ttl} 9000; getex K ${ttl} 9000; msetex 1 K v ${ttl} 9000`)};
      ${each(["expire", "pexpire", "expireat", "pexpireat"], (name) => `${name} K 9000; ${name} K 9000 lt`)};
      bitfield K set i64 0 1; bitfield K incrby u63 #1 1; bitfield K overflow sat incrby i64 0 1; bitfield K set u8 0 1;
      copy K D db 1; move K 1; restore D 0 PAYLOAD; restore D 9000 PAYLOAD absttl; restore D 0 PAYLOAD idletime 1;
      restore D 0 PAYLOAD freq 1`,
    uses: "strlen K; incr K; decr K; incrbyfloat K 1e308; append K x; bitfield K incrby i64 0 1; set K v keepttl; pttl D",
  },
  lists: {
    setup: "rpush K 1 2 3 1",
    writes: `lpop K 1; rpop K 1; lset K 1 x; ltrim K 1 2; lrem K 1 1; lmpop 1 K left count 1; blmpop 1 1 K left count 1;
      blpop K 1; brpop K 1; blmove K D left left 1; brpoplpush K D 1; rpush K 1; sort K limit 1 2 store D; pexpire K 9;
      sort K by nosort limit 1 2 desc store D; lpos K 1 rank 1 count 1 maxlen 9; lrange K 0 1; lindex K 1`,
    uses: "rpush K a; lrange K 0 -1; sort K store D; lpop K",
  },
  sets: {
    setup: "sadd K 1 2 3",
    writes: "sadd K 1; spop K 1; sintercard 1 K limit 1; sscan K 0 count 1; sort K by nosort limit 1 2 store D",
    uses: "sadd K 4; smembers K; sort K; spop K",
  },
  hashes: {
    setup: "hset K f 5 g 6; hpexpire K 9000 fields 1 g",
    writes: `hset K f 1; hincrby K f 1; hincrby K g 1; hincrbyfloat K f 1; hscan K 0 count 1;
      ${each(["hexpire", "hpexpire", "hexpireat", "hpexpireat"], (name) => `${name} K 9000 fields 1 f`)};
      ${each(TTLS, (ttl) => `hgetex K ${ttl} 9000 fields 1 f; hsetex K ${ttl} 9000 fields 1 f v`)};
      hpersist K fields 1 g; hgetdel K fields 1 f; pexpire K 9000`,
    uses: "hincrby K f 1; hincrbyfloat K f 1e308; hpttl K fields 2 f g; hgetall K; hpersist K fields 1 g; hdel K g",
  },
  "sorted sets": {
    setup: "zadd K 0 a 2 b inf c",
    writes: `zadd K 1 a; zadd K incr 1 c; zincrby K 1 c; zincrby K 1 b; zpopmin K 1; zpopmax K 1; zmpop 1 K min count 1;
      bzmpop 1 1 K max count 1; bzpopmin K 1; bzpopmax K 1; zremrangebyrank K 0 1; zremrangebyscore K 0 (1;
      zrangestore D K 0 1; zrangestore D K 0 1 rev; zrangestore D K 0 9 byscore limit 0 1; zdiffstore D 1 K;
      zrangestore D K + - bylex rev limit 0 1; zunionstore D 2 K K weights 1 -1; zinterstore D 2 K K weights 1 -1;
      zunionstore D 2 K K weights 1 -1 aggregate count; geoadd K 1 1 a; sort K by nosort limit 1 2 desc store D`,
    uses: `zincrby K -inf a; zrange K 0 -1 withscores; geopos K a; geohash K a; geodist K a b; zpopmin D;
      geosearchstore D K frommember a byradius 1 km storedist; zunionstore D 2 K D`,
  },
  geo: {
    setup: "geoadd K 1 1 a 2 2 b",
    writes: `geosearchstore D K fromlonlat 1 1 byradius 500 km count 1 storedist; georadius K 1 1 500 km count 1 store D;
      geosearchstore D K frommember a bybox 500 500 km count 1 any; georadiusbymember K a 500 mi storedist D;
      geosearchstore D K bypolygon 3 0 0 0 5 5 0`,
    uses: "zrange D 0 -1 withscores; geopos D a",
  },
  streams: {
    setup:
      "xadd K 1-1 f v; xadd K 2-1 f v; xadd K 3-1 f v; xgroup create K g 0; xreadgroup group g c count 2 streams K >",
    writes: `xadd K 9-1 f v; xadd K 9-* f v; xadd K maxlen 1 * f v; xadd K maxlen ~ 1 limit 1 * f v; xadd K minid 2-1 * f v;
      xtrim K maxlen ~ 1 limit 1; xtrim K minid ~ 2-1 limit 1; xtrim K maxlen 1 acked; xdel K 1-1; xack K g 1-1;
      xsetid K 9-1 entriesadded 5 maxdeletedid 1-0; xgroup create K h 1-1 entriesread 1; xgroup setid K g 1-1 entriesread 1;
      xreadgroup group g c count 1 block 1 streams K >; xreadgroup group g c count 1 streams K 1-0;
      xreadgroup group g d count 1 claim 0 streams K >; xclaim K g d 0 1-1 idle 1; xclaim K g d 0 1-1 time 1;
      xclaim K g d 0 3-1 force retrycount 1 lastid 3-1; xautoclaim K g d 0 0-0 count 1; xdelex K delref ids 1 1-1;
      xackdel K g acked ids 1 1-1; xpending K g idle 0 (0-1 (9-1 5; xinfo stream K full count 1; xrange K (0-1 (9-1 count 1`,
    uses: `xinfo stream K full; xadd K * f v; xadd K * f v; xreadgroup group g c streams K >; xreadgroup group h c streams K >;
      xreadgroup group g d streams K 0; xreadgroup group g e claim 0 streams K >; xautoclaim K g c 0 0; xpending K g - + 9;
      xdel K 2-1; xinfo groups K; xinfo consumers K g; xtrim K maxlen 1; xgroup delconsumer K g c`,
  },
};

const USES_OF_ANY_KEY = "ttl K; pexpiretime K; memory usage K; copy K D replace; pexpire D 9 gt";

/** Both keys get a hash tag of the test replica's slot. */
const linesOf = (text: string): string[] =>
  text.split(";").map((line) => line.trim().replace(/ ([KD])\b/g, " {ccg}$1"));

const NUMBER = /(?<=[ (#-])\d+/g;

/** Generates the line with one extreme number, or with two. Two are needed to overflow a sum or a product. */
function withExtremes(line: string): fc.Arbitrary<string> {
  const change = fc.tuple(fc.nat([...line.matchAll(NUMBER)].length - 1), fc.constantFrom(...EXTREMES));
  return fc.array(change, { minLength: 1, maxLength: 2 }).map((changes) => {
    const extremes = new Map(changes);
    let at = 0;
    return line.replace(NUMBER, (number) => extremes.get(at++) ?? number);
  });
}

/** Returns the line with each of its numbers replaced by each extreme in turn. */
const withEachExtreme = (line: string): string[] =>
  [...line.matchAll(NUMBER)].flatMap(({ 0: number, index }) =>
    EXTREMES.map((extreme) => line.slice(0, index) + extreme + line.slice(index + number.length)),
  );

class Shard {
  readonly #log: Entries;
  readonly #replica = new Replica(1 << 30);
  readonly #level: number;
  /** In a transaction, commands do not take their fast paths. */
  isInTransaction = false;

  constructor(level: number) {
    this.#level = level;
    this.#log = new Entries().raise(level);
  }

  run(text: string): void {
    for (const line of linesOf(text)) {
      const [name = "", ...args] = line.split(" ");
      if (name === "restore" && isAdmitted([name, ...args])) {
        this.#replica.apply(this.#log);
        const payload = latin1Bytes(this.#replica.read("dump {ccg}K").slice(1, -1));
        this.#log.addWords(name, ...args.map((arg) => (arg === "PAYLOAD" ? payload : arg)));
      } else if (isAdmitted([name, ...args], this.#level)) this.#log.add(this.isInTransaction ? `exec ${line}` : line);
    }
    this.#replica.apply(this.#log);
  }

  /** Returns the values and TTLs, or undefined for a string that would take too long to copy, as SETBIT can create. */
  contents(): string | undefined {
    if (/^\d{7,}$/.test(this.#replica.read("strlen {ccg}K"))) return undefined;
    return linesOf("dump K; dump D; pttl K; pttl D")
      .map((line) => this.#replica.read(line))
      .join();
  }

  #copy(): void {
    if (this.#replica.read("exists {ccg}K") === "0") return;
    this.run("restore D 0 PAYLOAD replace");
    expect([...this.#replica.replies.values()].at(-1), "the reply to RESTORE").not.toMatch(/error/);
  }

  /** Uses, copies and reloads what `write` has stored. */
  useResult({ uses }: Family, write: string): void {
    this.#copy();
    this.run(`${uses.replaceAll(" K", " D")}; ${write}; ${uses}; ${USES_OF_ANY_KEY}`);
    this.#replica.flush();
    this.#replica.crash();
    this.#log.logTimeMs += 10_000;
    this.run("pttl K");
    this.#copy();
    this.run(`${uses}; del K D`);
  }
}

function runCase(family: Family, write: string, level: number, isInTransaction: boolean): void {
  const shard = new Shard(level);
  shard.isInTransaction = isInTransaction;
  shard.run(`${family.setup}; ${write}`);
  if (shard.contents() !== undefined) shard.useResult(family, write);
}

const LEVELS_WITH_COLLECTIONS = LEVELS.slice(1);

// Many cases store the same data, so each distinct result is used only once. A higher scale adds the older levels.
describe.each(LEVELS_WITH_COLLECTIONS.slice(-scaled(1)))("at format level %i", (level) => {
  test.each(Object.entries(FAMILIES))("no single number makes a command on %s throw", (_, family) => {
    const seen = new Set<string | undefined>([undefined]);
    for (const template of linesOf(family.writes)) {
      expect(isAdmitted(template.split(" ")), template).toBe(true);
      const shard = new Shard(level);
      shard.run(`${family.setup}; copy K {ccg}initial`);
      const initial = (): void => shard.run("del K D; copy {ccg}initial K");
      const unchanged = shard.contents();
      initial();
      expect(shard.contents()).toBe(unchanged);
      for (const write of withEachExtreme(template).filter((line) => isAdmitted(line.split(" "), level))) {
        const runOnce = (): void => {
          shard.run(write);
          const contents = shard.contents();
          if (contents !== unchanged) initial();
          if (!seen.has(contents)) runCase(family, write, level, seen.add(contents).size % 2 === 0);
        };
        for (const isInTransaction of [false, true]) {
          shard.isInTransaction = isInTransaction;
          expect(runOnce, write).not.toThrow();
        }
      }
    }
  });
});

test.each(Object.entries(FAMILIES))("random pairs of numbers make no command on %s throw", (_, family) => {
  const write = fc.oneof(...linesOf(family.writes).map(withExtremes)).filter((line) => isAdmitted(line.split(" ")));
  const level = fc.constantFrom(...LEVELS_WITH_COLLECTIONS);
  fc.assert(
    fc.property(write, level, fc.boolean(), (...given) => runCase(family, ...given)),
    { numRuns: scaled(6) },
  );
});
