import fc from "fast-check";
import { type Command, call, KEYS, many, sequenceOf, words } from "./random-commands.ts";
import { others } from "./random-values.ts";

/** Generators of stream commands. They use explicit IDs, because the two servers' clocks differ. */

const key = fc.constantFrom(...KEYS);
/** A placeholder that `withGrowingIds` replaces with an increasing ID. */
const NEXT = "@";
const field = fc.nat(5).map((n) => `f${n}`);
const value = fc.oneof(
  { weight: 4, arbitrary: fc.nat(99).map((n) => `${"v".repeat(n)}${n}`) },
  fc.nat(3).map((n) => `${"long".repeat(400)}${n}`),
);
const inLine = (...parts: readonly fc.Arbitrary<string | string[]>[]): fc.Arbitrary<string[]> =>
  fc.tuple(...parts).map((given) => given.flat());
const pairs = inLine(field, value, many(fc.tuple(field, value), 2));
const id = fc.oneof(
  { weight: 6, arbitrary: fc.nat(60).map((n) => `${n}-0`) },
  { weight: 2, arbitrary: fc.nat(60).map(String) },
  fc.tuple(fc.nat(20), fc.nat(3)).map(([ms, at]) => `${ms}-${at}`),
  words("0 0-0 00-1 +5 x 1-x 5- -5 18446744073709551615-18446744073709551615 18446744073709551616"),
);
const bound = fc.oneof(
  { weight: 4, arbitrary: id },
  { weight: 2, arbitrary: id.map((one) => `(${one}`) },
  words("- + (- ( (+"),
);
const lastId = fc.oneof(words(NEXT), id);
const count = many(fc.tuple(words("count COUNT"), words("0 1 5 -1 100 x")), 1);
const trimming = fc.oneof(
  inLine(words("maxlen"), many(words("="), 1), words("0 1 5 20 -1 x")),
  inLine(words("minid"), many(words("="), 1), id),
);
const addition = call("xadd", key, words(NEXT), pairs);
/** Several additions to the same stream, so that it grows. */
const additions = fc
  .tuple(key, fc.array(pairs, { minLength: 20, maxLength: 40 }))
  .map(([at, entries]) => entries.map((one) => ["xadd", at, NEXT, ...one]));

const plain: fc.Arbitrary<Command> = fc.oneof(
  { weight: 4, arbitrary: addition },
  call("xadd", key, id, pairs),
  call("xadd", key, many(words("nomkstream"), 1), trimming, words(NEXT), pairs),
  call("xadd", key, words("5-* 99999-* *-* x-*"), pairs),
  call("xadd", key, words("maxlen limit nomkstream"), words("5 ~ ="), words("3 @"), pairs),
  call("xlen", key),
  call("xrange", key, bound, bound, count),
  call("xrange", key, words("-"), words("+")),
  call("xrevrange", key, bound, bound, count),
  call("xrevrange", key, words("+"), words("-")),
  call("xdel", key, id, many(id)),
  call("xtrim", key, trimming),
  call("xtrim", key, words("maxlen minid x"), words("5 ~"), words("limit"), many(words("3 x"), 1)),
  call("xsetid", key, lastId, many(fc.tuple(words("entriesadded maxdeletedid x"), id), 2)),
  call("xread", count, words("streams"), key, id),
  call("xread", count, words("streams"), key, key, id, fc.oneof(id, words("$ >"))),
  call("xread", count, words("streams"), key, key, words("+"), words("+ 0")),
  call("xread", words("block"), words("1 -1 x"), words("streams"), key, words("$")),
  others,
);

const group = words("g h");
const consumer = words("c1 c2 c3");
const idle = words("0 1000000");
const read = (...more: fc.Arbitrary<string | string[]>[]): fc.Arbitrary<Command> =>
  call("xreadgroup", words("group"), group, consumer, ...more);

const grouped: fc.Arbitrary<Command> = fc.oneof(
  { weight: 8, arbitrary: addition },
  { weight: 3, arbitrary: call("xgroup", words("create"), key, group, words("0 $ 5 x"), many(words("mkstream"), 1)) },
  { weight: 3, arbitrary: call("xgroup", words("create"), key, group, words("0 $"), words("mkstream")) },
  call("xgroup", words("create setid"), key, group, id, words("entriesread"), words("0 3 -1 -2 x")),
  call("xgroup", words("setid"), key, group, words("0 $ 3-0 - +")),
  call("xgroup", words("createconsumer delconsumer"), key, group, consumer),
  call("xgroup", words("destroy"), key, group),
  call("xgroup", words("create setid destroy"), key, group),
  { weight: 8, arbitrary: read(count, many(words("noack"), 1), words("streams"), key, words(">")) },
  { weight: 2, arbitrary: read(words("streams"), key, key, words(">"), fc.oneof(id, words("> 0 $ +"))) },
  { weight: 2, arbitrary: read(count, words("streams"), key, fc.oneof(id, words("0"))) },
  { weight: 3, arbitrary: call("xack", key, group, id, many(id, 9)) },
  { weight: 2, arbitrary: call("xdel", key, id, many(id)) },
  call("xtrim", key, trimming),
  call("xsetid", key, lastId),
  call("xpending", key, group),
  call(
    "xpending",
    key,
    group,
    many(inLine(words("idle"), idle), 1),
    bound,
    bound,
    words("0 3 99 -1 x"),
    many(consumer, 1),
  ),
  call("xpending", key, group, words("- idle"), words("+ 0")),
  {
    weight: 3,
    arbitrary: call(
      "xclaim",
      key,
      group,
      consumer,
      fc.oneof({ weight: 5, arbitrary: idle }, words("-1 x")),
      id,
      many(id, 9),
      many(
        fc.oneof(
          words("force justid x"),
          fc.tuple(words("idle"), words("5000000 x")),
          fc.tuple(words("time"), words("5 -5 99999999999999 x")),
          fc.tuple(words("retrycount"), words("0 7 -1 x")),
          fc.tuple(words("lastid"), id),
        ),
        3,
      ),
    ),
  },
  { weight: 3, arbitrary: call("xautoclaim", key, group, consumer, idle, bound, count, many(words("justid"), 1)) },
  call("xinfo", words("groups"), key),
  call("xinfo", words("consumers"), key, group),
  call("xinfo", words("stream"), key, many(words("full"), 1)),
  call("xinfo", words("stream"), key, words("full x"), words("count x"), words("0 2 -1 x")),
  others,
);

/** Replaces each `NEXT` with an ID that is higher than the previous one. */
function withGrowingIds(commands: readonly Command[]): Command[] {
  let last = 0;
  return commands.map((command) =>
    command.map((one) => {
      if (one !== NEXT) return one;
      last += 1;
      return `${Math.floor(last / 3)}-${last % 3}`;
    }),
  );
}

const inOrder = (command: fc.Arbitrary<Command>): fc.Arbitrary<readonly Command[]> =>
  sequenceOf(fc.oneof({ weight: 12, arbitrary: command.map((one) => [one]) }, additions)).map((parts) =>
    withGrowingIds(parts.flat()),
  );

/** Independent commands, whose IDs are generated from log time. */
export const anyOnStreams: fc.Arbitrary<Command> = fc
  .oneof({ weight: 1, arbitrary: plain }, { weight: 3, arbitrary: grouped })
  .map((line) => line.map((one) => (one === NEXT ? "*" : one)));

export const streams: fc.Arbitrary<readonly Command[]> = inOrder(plain);
export const groupsOfConsumers: fc.Arbitrary<readonly Command[]> = inOrder(grouped);

/** The stream that `readingAndRemoving` uses. It has a single group, `g`. */
export const LAGGING_KEY = KEYS[0];
const lagging = words(LAGGING_KEY);
/** Most of these IDs belong to an existing entry. */
const nearId = fc.tuple(fc.nat(5), fc.nat(2)).map(([ms, at]) => `${ms}-${at}`);
const nearTrimming = fc.oneof(inLine(words("maxlen"), words("0 1 2 4")), inLine(words("minid"), nearId));
const readOrRemove: fc.Arbitrary<Command> = fc.oneof(
  { weight: 5, arbitrary: call("xadd", lagging, words(NEXT), words("f"), words("v")) },
  {
    weight: 5,
    arbitrary: call(
      "xreadgroup",
      fc.constant(["group", "g", "c1", "count"]),
      words("1 1 2 9"),
      words("streams"),
      lagging,
      words(">"),
    ),
  },
  { weight: 2, arbitrary: call("xdel", lagging, nearId, many(nearId)) },
  call("xadd", lagging, nearTrimming, words(NEXT), words("f"), words("v")),
  call("xtrim", lagging, nearTrimming),
  call("xgroup", words("setid"), lagging, words("g"), fc.oneof(nearId, words("0 $"))),
);
/** These commands set the stream's counters to whatever the client claims, even if it is wrong. */
const setCounters: fc.Arbitrary<Command> = fc.oneof(
  call("xgroup", words("setid"), lagging, words("g"), nearId, words("entriesread"), words("-1 0 3 50")),
  call(
    "xsetid",
    lagging,
    fc.oneof(words(NEXT), nearId),
    many(inLine(words("entriesadded"), words("0 5 50")), 1),
    many(inLine(words("maxdeletedid"), nearId), 1),
  ),
  call("xclaim", lagging, fc.constant(["g", "c1", "0"]), nearId, words("lastid"), nearId),
);

function onLaggingStream(step: fc.Arbitrary<Command>): fc.Arbitrary<readonly Command[]> {
  const create = ["xgroup", "create", LAGGING_KEY, "g", "0", "mkstream"];
  const add = ["xadd", LAGGING_KEY, NEXT, "f", "v"];
  return fc
    .tuple(fc.nat(9), sequenceOf(step, 25))
    .map(([entries, steps]) => withGrowingIds([create, ...Array.from({ length: entries }, () => add), ...steps]));
}

/** A group reads a short stream while entries are removed before and after its position. */
export const readingAndRemoving: fc.Arbitrary<readonly Command[]> = onLaggingStream(readOrRemove);
export const settingCounters: fc.Arbitrary<readonly Command[]> = onLaggingStream(
  fc.oneof({ weight: 5, arbitrary: readOrRemove }, setCounters),
);

const policy = many(words("keepref delref delref acked ACKED acked"), 1);
const someIds = fc.array(nearId, { minLength: 1, maxLength: 4 }).map((ids) => ["ids", `${ids.length}`, ...ids]);
const deleteWithPolicy: fc.Arbitrary<Command> = fc.oneof(
  { weight: 4, arbitrary: call("xadd", lagging, words(NEXT), words("f"), words("v")) },
  {
    weight: 5,
    arbitrary: read(words("count"), words("1 3 9"), many(words("noack"), 1), words("streams"), lagging, words(">")),
  },
  call("xgroup", words("create"), lagging, words("h"), words("0 $")),
  { weight: 2, arbitrary: call("xack", lagging, group, nearId, many(nearId)) },
  { weight: 2, arbitrary: call("xdelex", lagging, policy, someIds) },
  { weight: 3, arbitrary: call("xackdel", lagging, group, someIds, policy) },
  { weight: 2, arbitrary: call("xtrim", lagging, nearTrimming, policy) },
  call("xadd", lagging, policy, nearTrimming, words(NEXT), words("f"), words("v")),
  call("xdelex", key, words("ids acked x"), words("0 1 2 ids"), words("1 x"), many(words("acked 2"), 2)),
  { weight: 2, arbitrary: call("xrange", lagging, words("-"), words("+")) },
  { weight: 2, arbitrary: call("xpending", lagging, group) },
);

/** Entries are deleted with the policies of Redis 8 while one or two groups read and acknowledge them. */
export const deletingWithPolicies: fc.Arbitrary<readonly Command[]> = onLaggingStream(deleteWithPolicy);

const CLAIMED_IDS = ["1", "2", "3", "4", "5", "6", "7", "8"];
const claimer = words("c1 c2 c3");
const claimedId = fc.constantFrom(...CLAIMED_IDS);
/** Gives the pending entries different idle times, because Redis and sherd order equal times differently. */
const setIdleTimes: fc.Arbitrary<Command[]> = fc
  .shuffledSubarray(CLAIMED_IDS, { minLength: CLAIMED_IDS.length })
  .map((ids) => ids.map((one, at) => `xclaim ${LAGGING_KEY} g c1 0 ${one} idle ${(at + 0.5) * 1e7} justid`.split(" ")));
const readWithClaim: fc.Arbitrary<Command> = call(
  "xreadgroup",
  fc.constant(["group", "g"]),
  claimer,
  many(fc.oneof(inLine(words("count"), words("0 1 2 3")), inLine(words("count"), words("2")), words("noack")), 2),
  inLine(words("claim CLAIM"), words("0 0 20000000 20000000 50000000 50000000 9223372036854775807 -1 x")),
  words("streams"),
  lagging,
  words("> > > > > 0"),
);
const betweenClaims: fc.Arbitrary<Command> = fc.oneof(
  call("xdel", lagging, claimedId),
  call("xack", lagging, words("g"), claimedId),
  call("xgroup", words("setid"), lagging, words("g"), claimedId),
  call("xgroup", words("delconsumer"), lagging, words("g"), claimer),
);

/** Consumers read with the option CLAIM of Redis 8, while entries are deleted and acknowledged. */
export const readingWithClaim: fc.Arbitrary<readonly Command[]> = fc
  .array(fc.tuple(setIdleTimes, fc.array(betweenClaims, { maxLength: 2 }), readWithClaim), { minLength: 3 })
  .map((rounds) => [
    ...CLAIMED_IDS.map((one) => ["xadd", LAGGING_KEY, one, "f", one]),
    ["xgroup", "create", LAGGING_KEY, "g", "0"],
    ["xreadgroup", "group", "g", "c1", "count", "3", "streams", LAGGING_KEY, ">"],
    ...rounds.flatMap(([times, changes, reading]) => [
      ...times,
      ...changes,
      reading,
      ["xpending", LAGGING_KEY, "g", "-", "+", "9"],
      ["xinfo", "consumers", LAGGING_KEY, "g"],
    ]),
  ]);
