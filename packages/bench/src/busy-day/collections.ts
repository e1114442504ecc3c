/** The loads on one large sorted set, hash or stream. */
import type { RespValue } from "@sherd/client";
import { SeededRandom } from "sherd/core/base";
import {
  ask,
  call,
  counted,
  everySecond,
  fillRange,
  type Load,
  padded,
  requireEqual,
  runCallers,
  textOf,
  withConnections,
  words,
} from "./load.ts";

const PLAYERS = 5_000_000;
/** The number of the hash's fields, and of the stream's entries. */
const ELEMENTS = 1_000_000;
const VALUE_BYTES = 500;
/** The number of elements in a range that is read. */
const PAGE = 10;
/** At the end, the scores of this many players are compared with their increments. */
const CHECKED_PLAYERS = 1_000;
const HASH_WRITE_EVERY = 4;

const megabytesOf = (elements: number): string => `${counted(Math.round((elements * VALUE_BYTES) / 1e6))} MB`;
/** A value starts with the number of its element. */
const valueOf = (element: number, seed = element): string => padded(element) + words(seed, VALUE_BYTES - 9);
const elementOf = (value: RespValue | undefined): number => Number(textOf(value).slice(0, 9));

export function leaderboardLoad(scale: number): Load {
  const players = Math.ceil(PLAYERS * scale);
  const random = new SeededRandom(1);
  const nameOf = (player: number): string => `player:${padded(player)}`;
  /** A player's first score is its number. */
  const changedScores = new Map<number, number>();
  return {
    title: `a leaderboard, ${counted(players)} members`,
    unit: "commands",
    fill: (port) =>
      fillRange(port, [0, players - 1], (batch) => [
        ["ZADD", "board", ...batch.flatMap((player) => [`${player}`, nameOf(player)])],
      ]),
    async run({ port }, meter) {
      const playing = runCallers(port, meter, async (send) => {
        const [player, points] = [random.below(players), random.below(players)];
        changedScores.set(player, (changedScores.get(player) ?? player) + points);
        await send(["ZINCRBY", "board", `${points}`, nameOf(player)]);
        const score = textOf(await send(["ZSCORE", "board", nameOf(random.below(players))]));
        await send(["ZREVRANGEBYSCORE", "board", score, "-inf", "WITHSCORES", "LIMIT", "0", `${PAGE}`]);
        await send(["ZREVRANGE", "board", "0", `${PAGE - 1}`, "WITHSCORES"]);
      });
      // Kvrocks scans the set for a rank, so more of these would be all that the load measures there.
      const ranking = withConnections(port, 1, ([connection]) =>
        everySecond(meter, () => call(connection, ["ZREVRANK", "board", nameOf(random.below(players))])),
      );
      await Promise.all([playing, ranking]);
      requireEqual("the number of members", await ask(port, ["ZCARD", "board"]), players);
      const checked = [...changedScores].slice(-CHECKED_PLAYERS);
      const scores = (await ask(port, ["ZMSCORE", "board", ...checked.map(([each]) => nameOf(each))])) as RespValue[];
      for (const [at, [player, score]] of checked.entries())
        requireEqual(`the score of ${nameOf(player)}`, Number(textOf(scores[at])), score);
    },
  };
}

export function hashLoad(scale: number): Load {
  const fields = Math.ceil(ELEMENTS * scale);
  const random = new SeededRandom(1);
  return {
    title: `a hash, ${megabytesOf(fields)}`,
    unit: "commands",
    fill: (port) =>
      fillRange(port, [0, fields - 1], (batch) => [
        ["HSET", "profiles", ...batch.flatMap((field) => [padded(field), valueOf(field)])],
      ]),
    async run({ port }, meter) {
      await runCallers(port, meter, async (send) => {
        const field = random.below(fields);
        if (random.below(HASH_WRITE_EVERY) === 0)
          await send(["HSET", "profiles", padded(field), valueOf(field, random.below(ELEMENTS))]);
        else requireEqual("the number in a value", elementOf(await send(["HGET", "profiles", padded(field)])), field);
      });
      requireEqual("the number of fields", await ask(port, ["HLEN", "profiles"]), fields);
    },
  };
}

type Entry = readonly [id: RespValue, fields: readonly RespValue[]];

export function streamLoad(scale: number): Load {
  const filled = Math.ceil(ELEMENTS * scale);
  const random = new SeededRandom(1);
  const delivered = new Set<number>();
  let [length, lastFilledDelivered, filledDelivered] = [filled, 0, 0];
  const deliver = (entry: number): void => {
    if (delivered.has(entry)) throw new Error(`entry ${entry} was delivered twice`);
    delivered.add(entry);
    if (entry > filled) return;
    filledDelivered += 1;
    lastFilledDelivered = Math.max(lastFilledDelivered, entry);
  };
  return {
    title: `a stream, ${megabytesOf(filled)}`,
    unit: "commands",
    async fill(port) {
      await fillRange(port, [1, filled], (batch) =>
        batch.map((entry) => ["XADD", "events", `${entry}-0`, "body", valueOf(entry)]),
      );
      await ask(port, ["XGROUP", "CREATE", "events", "readers", "0"]);
    },
    async run({ port }, meter) {
      await runCallers(port, meter, async (send, caller) => {
        length += 1;
        await send(["XADD", "events", "*", "body", valueOf(length)]);
        const from = 1 + random.below(filled);
        const [first] = (await send(["XRANGE", "events", `${from}-0`, "+", "COUNT", `${PAGE}`])) as unknown as Entry[];
        requireEqual("the number in an entry", elementOf(first?.[1][1]), from);
        const group = ["GROUP", "readers", `reader-${caller}`];
        const reply = await send(["XREADGROUP", ...group, "COUNT", `${PAGE}`, "STREAMS", "events", ">"]);
        const entries = (reply as unknown as (readonly [RespValue, Entry[]])[] | null)?.[0]?.[1] ?? [];
        if (entries.length === 0) return;
        for (const [, fields] of entries) deliver(elementOf(fields[1]));
        const acknowledged = await send(["XACK", "events", "readers", ...entries.map(([id]) => textOf(id))]);
        requireEqual("the reply of XACK", acknowledged, entries.length);
      });
      requireEqual("the number of skipped entries", lastFilledDelivered - filledDelivered, 0);
      requireEqual("the number of entries", await ask(port, ["XLEN", "events"]), length);
    },
  };
}
