/** KEYS and DBSIZE see one moment, also if a listing takes many steps while keys are renamed, flushed or cleared. */
import { encodeCommand } from "@sherd/client/protocol";
import { latin1, SCAN_STEP_KEYS_MAX } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import { expect, onTestFinished, test } from "vitest";
import { momentUnchecked } from "./bugs/keyspace-bugs.ts";
import { ask } from "./testing/ask.ts";
import { Scenario } from "./testing/scenario.ts";
import { ClientConnection } from "./workload/connection.ts";

type Words = readonly [string, ...string[]];

/** A cluster with keys `key:NUMBER:GENERATION`. A rename raises the generation, and usually changes the shard. */
class Renames extends Scenario {
  readonly #generations: number[];
  renames = 0;

  constructor(shards: number, keys: number) {
    super(1n, { shards });
    this.#generations = new Array<number>(keys).fill(0);
    for (let from = 0; from < keys; from += 100) {
      const pairs = Array.from({ length: Math.min(100, keys - from) }, (_, at) => [`key:${from + at}:0`, "v"]);
      expect(ask(this, 0, ["mset", ...pairs.flat()])).toBe("OK");
    }
  }

  /** Connects a client that sends one command after the other, until `next` returns nothing. */
  repeat(node: number, next: (reply: Reply | undefined) => Words | undefined): void {
    const send = (reply?: Reply): void => {
      const words = next(reply);
      if (words !== undefined) connection.send(encodeCommand(words));
    };
    const connection = ClientConnection.open(
      this.world,
      this.world.random.stream("clients"),
      this.cluster.hosts[node]!,
      false,
      {
        onReply: send,
        onBroken: () => undefined,
      },
    )!;
    send();
  }

  keepRenaming(): void {
    const random = this.world.random.stream("renames");
    this.repeat(1, (reply) => {
      if (reply !== undefined) expect(reply).toMatchObject({ text: "OK" });
      const at = random.below(this.#generations.length);
      const generation = this.#generations[at]!;
      this.#generations[at] = generation + 1;
      this.renames += 1;
      return ["rename", `key:${at}:${generation}`, `key:${at}:${generation + 1}`];
    });
  }

  replies(words: Words, count: number, meanwhile?: () => void): Reply[] {
    const replies: Reply[] = [];
    this.repeat(2, (reply) => {
      if (reply !== undefined) replies.push(reply);
      return replies.length < count ? words : undefined;
    });
    meanwhile?.();
    this.waitUntil("the replies", () => replies.length === count);
    return replies;
  }

  /** Returns, for each listing, how many keys it has, and how many different numbers. */
  list(count: number, meanwhile?: () => void): Set<string> {
    const summaryOf = (reply: Reply): string => {
      if (reply.type !== "array") return JSON.stringify(reply);
      const numbers = reply.items.map((key) => key.type === "bulk" && latin1(key.bytes).split(":")[1]);
      return `${numbers.length} ${new Set(numbers).size}`;
    };
    // A pattern with a literal prefix would need more keys for several steps.
    return new Set(this.replies(["keys", "[k]ey:*"], count, meanwhile).map(summaryOf));
  }

  count(count: number): Set<unknown> {
    return new Set(this.replies(["dbsize"], count).map((reply) => (reply.type === "integer" ? reply.value : reply)));
  }

  get entries(): number {
    return this.leader().node!.replicaOf(this.group)!.applied;
  }
}

const MANY = 4 * SCAN_STEP_KEYS_MAX;
const ALL = new Set([`${MANY} ${MANY}`]);

test.each([1, 3])("with %d shards, KEYS and DBSIZE see each key once while keys are renamed", (shards) => {
  const scenario = new Renames(shards, MANY);
  scenario.keepRenaming();
  expect(scenario.list(10)).toEqual(ALL);
  expect(scenario.renames).toBeGreaterThan(10);
  expect(scenario.count(200)).toEqual(new Set([MANY]));
});

test("without the check between their rounds, KEYS and DBSIZE are wrong", () => {
  onTestFinished(momentUnchecked.patch!());
  const scenario = new Renames(3, 10);
  scenario.keepRenaming();
  expect(scenario.list(200).size).toBeGreaterThan(1);
  expect(scenario.count(200).size).toBeGreaterThan(1);
});

test.each([1, 3])("with %d idle shards, KEYS and DBSIZE write no log entry", (shards) => {
  const scenario = new Renames(shards, MANY);
  scenario.runFor(1_000);
  const { entries } = scenario;
  expect([scenario.list(2), scenario.count(2), scenario.entries]).toEqual([ALL, new Set([MANY]), entries]);
});

test.each([1, 3])(
  "with %d shards, KEYS sees all keys or none of a FLUSHDB, and survives a change of leader",
  (shards) => {
    const scenario = new Renames(shards, MANY);
    expect(scenario.list(10, () => scenario.transferLeader(scenario.others(scenario.leader())[0]!))).toEqual(ALL);
    const clear = (): void => {
      scenario.runFor(20);
      expect(ask(scenario, 0, "flushdb")).toBe("OK");
    };
    expect(scenario.list(30, clear)).toEqual(new Set([...ALL, "0 0"]));
  },
);

test.each([
  [1, 10],
  [1, MANY],
  [3, 10],
  [3, MANY],
])("with %d shards and %d keys, KEYS leaves out a key that has expired and is not deleted yet", (shards, keys) => {
  const scenario = new Renames(shards, keys);
  for (const { node } of scenario.cluster.hosts) node!.activeExpiry = false;
  for (const name of ["a", "b", "c"]) expect(ask(scenario, 0, `set key:${name}:0 v px 100`)).toBe("OK");
  scenario.runFor(200);
  expect([scenario.list(1), scenario.count(1)]).toEqual([new Set([`${keys} ${keys}`]), new Set([keys + 3])]);
});
