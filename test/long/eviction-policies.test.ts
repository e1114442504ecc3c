/** In the simulator, each policy evicts the right keys and not many more than needed, with events and invalidations. */
import { encodeCommand } from "@sherd/client/protocol";
import { expect, test } from "vitest";
import { concatBytes } from "../../packages/server/src/core/base/index.ts";
import { shown } from "../../packages/server/src/core/execution/commands/testing/rows.ts";
import { Scenario } from "../../packages/sim/src/testing/scenario.ts";
import { ClientConnection } from "../../packages/sim/src/workload/connection.ts";

const VALUE = "v".repeat(200);
const names = (prefix: string, count: number): string[] => Array.from({ length: count }, (_, at) => `${prefix}${at}`);

/** A connection to a cluster of three shards, in which the hash tags a and b are in different ones. */
class Client {
  readonly scenario: Scenario;
  readonly pushes: string[] = [];
  readonly #replies: string[] = [];
  readonly #connection: ClientConnection;

  constructor(scenario = new Scenario(8n, { sizes: { evictionSampleKeys: 50 }, shards: 3 })) {
    const { world, cluster } = scenario;
    this.scenario = scenario;
    this.#connection = ClientConnection.open(world, world.random.stream("clients"), cluster.hosts[0]!, false, {
      onReply: (reply) =>
        void (reply.type === "push"
          ? this.pushes.push(reply.items.map(shown).join(" "))
          : this.#replies.push(shown(reply))),
      onBroken: () => undefined,
    })!;
  }

  send(...lines: readonly string[]): void {
    this.#connection.send(concatBytes(lines.map((line) => encodeCommand(line.split(" ") as [string]))));
  }

  ask(...lines: readonly string[]): string[] {
    this.send(...lines);
    this.scenario.waitUntil("all replies", () => this.#replies.length === lines.length);
    return this.#replies.splice(0);
  }

  /** Expects no error, and then lets a second pass. */
  run(...lines: readonly string[]): void {
    expect(this.ask(...lines).filter((reply) => reply.startsWith("(error)"))).toEqual([]);
    this.scenario.runFor(1_000);
  }

  configure(policy: string): this {
    this.run(`config set maxmemory-policy ${policy}`, "config set max-data-size 1gb");
    return this;
  }

  set(keys: readonly string[], options = " ex 9000"): void {
    this.run(...keys.map((key) => `set ${key} ${VALUE}${options}`));
  }

  existing(keys: readonly string[]): number {
    return this.ask(...keys.map((key) => `exists ${key}`)).filter((reply) => reply === "1").length;
  }

  get bytes(): number {
    return this.scenario.cluster.hosts[0]!.node!.components.dataSize.status.bytes;
  }

  /** Lowers the ceiling to a fraction of the data. Returns the resulting size as a fraction of the ceiling. */
  shrinkTo(fraction: number): number {
    const ceiling = Math.round(this.bytes * fraction);
    this.run(`config set max-data-size ${ceiling}`);
    this.scenario.runFor(4_000);
    return this.bytes / ceiling;
  }
}

function expectNearCeiling(fraction: number, lowest = 0.93): void {
  expect(fraction).toBeLessThanOrEqual(1);
  expect(fraction).toBeGreaterThan(lowest);
}

test.each(["volatile-lru", "allkeys-lru"])("%s spares keys that were read, renewed or written", (policy) => {
  const client = new Client().configure(policy);
  const [read, together, renewed, fresh] = [names("r", 20), names("t", 20), names("e", 20), names("f", 20)];
  client.set([...read, ...together, ...renewed]);
  client.set(names("cold", 200));
  client.run(...read.map((key) => `get ${key}`), ...renewed.map((key) => `expire ${key} 100`));
  client.run("multi", ...together.map((key) => `get ${key}`), "exec");
  client.set(fresh);
  expectNearCeiling(client.shrinkTo(0.6));
  expect([read, together, renewed, fresh].map((keys) => client.existing(keys))).toEqual([20, 20, 20, 20]);
});

test.each(["volatile-lfu", "allkeys-lfu"])("%s spares old keys that were read often", (policy) => {
  const client = new Client().configure(policy);
  const hot = names("hot", 20);
  client.set(hot);
  client.run(...hot.flatMap((key) => Array<string>(10).fill(`get ${key}`)));
  client.set(names("cold", 200));
  expectNearCeiling(client.shrinkTo(0.5));
  expect(client.existing(hot)).toBe(20);
});

test("volatile-ttl evicts the keys that expire first", () => {
  const client = new Client().configure("volatile-ttl");
  client.set(names("late", 50));
  client.set(names("soon", 200), " ex 600");
  expectNearCeiling(client.shrinkTo(0.5));
  expect(client.existing(names("late", 50))).toBe(50);
});

test.each(["volatile-random", "allkeys-random"])("%s evicts old and new keys, in every database", (policy) => {
  const client = new Client().configure(policy);
  const selects = names("select ", 16);
  client.run(...selects.flatMap((select) => [select, ...names("k", 30).map((key) => `set ${key} ${VALUE} ex 900`)]));
  expectNearCeiling(client.shrinkTo(0.5));
  const sizes = selects.map((select) => Number(client.ask(select, "dbsize")[1]));
  expect(sizes.filter((size) => size === 0 || size === 30)).toEqual([]);
});

test("a shard, or a whole sample, with only fresh locks keeps them, also if eviction is turned on later", () => {
  const client = new Client();
  client.set(names("{a}old", 400));
  client.scenario.runFor(2_000);
  const locks = [...names("{a}lock", 120), ...names("{b}lock", 20)];
  client.set(locks, " ex 30");
  expectNearCeiling(client.configure("volatile-lru").shrinkTo(0.6));
  expect(client.existing(locks)).toBe(locks.length);
});

test("a volatile policy finds a few keys with a TTL, and then refuses growth", () => {
  const client = new Client().configure("volatile-lru");
  client.run(`rpush paged ${Array<string>(50).fill(VALUE).join(" ")}`, "hset h f v", "hexpire h 900 fields 1 f");
  client.set(names("{a}kept", 200), "");
  client.set(names("{a}cache", 10));
  client.shrinkTo(0.5);
  expect(client.ask("dbsize", "exists paged h", "set more 1")).toEqual(["202", "2", expect.stringContaining("OOM")]);
  client.run("config set maxmemory-policy allkeys-lru");
  client.run("set more 1");
});

test.each([
  ["lists of large elements", `rpush KEY ${Array<string>(30).fill("v".repeat(900)).join(" ")}`],
  ["hashes with an overflow page", `hset KEY field ${"v".repeat(20_000)}`],
  ["strings in pages", `setrange KEY 0 ${"v".repeat(20_000)}`],
])("of %s, not many more are evicted than needed", (_, command) => {
  const client = new Client().configure("allkeys-lru");
  for (const key of names("k", 40)) client.ask(command.replace("KEY", key));
  client.scenario.runFor(1_000);
  expectNearCeiling(client.shrinkTo(0.9), 0.9);
});

test("a slot whose large values are replaced all the time still causes evictions", () => {
  const client = new Client().configure("volatile-lru");
  const replace = ["multi", "del {a}busy", `hset {a}busy field ${"v".repeat(5_000)}`, "exec"];
  const cache = names("{a}cache", 1_000);
  client.set(cache);
  const ceiling = Math.round(client.bytes * 0.8);
  const writers = [new Client(client.scenario), new Client(client.scenario)];
  for (let round = 0; round < 400; round += 1) {
    if (round === 50) client.send(`config set max-data-size ${ceiling}`);
    writers[round % 2]!.send(...replace);
    client.scenario.runFor(10);
  }
  const kept = new Client(client.scenario).existing(cache);
  expect(kept).toBeLessThan(800);
  expect(kept).toBeGreaterThan(700);
});

test("one setting alone evicts nothing, and neither do both while expiry is suspended", () => {
  const client = new Client();
  client.set(names("k", 20));
  client.run("config set max-data-size 1000");
  client.run("config set max-data-size 0", "config set maxmemory-policy allkeys-lru");
  expect(client.ask("dbsize")).toEqual(["20"]);
  client.run("select 1", "sherd.expiry suspend 1");
  client.set(names("k", 20));
  client.run("config set max-data-size 1000");
  client.scenario.runFor(3_000);
  expect(client.ask("dbsize", "set more 1")).toEqual(["20", expect.stringContaining("OOM")]);
});

test("an eviction is published, invalidates caches, aborts EXEC and is counted once", () => {
  const client = new Client().configure("volatile-lru");
  client.run("config set notify-keyspace-events Egxe", "set k v ex 900", "swapdb 0 15", "select 15");
  const listener = new Client(client.scenario);
  listener.run("hello 3", "select 15", "client tracking on");
  listener.run("get k");
  listener.send("psubscribe *");
  client.run("watch k");
  listener.pushes.length = 0;
  listener.shrinkTo(0.5);
  expect(listener.pushes.toSorted()).toEqual(['"invalidate" ["k"]', '"pmessage" "*" "__keyevent@15__:evicted" "k"']);
  expect(client.ask("multi", "get k", "exec").at(-1)).toBe("(nil)");
  const counts = client.scenario.cluster.hosts.map(({ node }) => node!.inspect().keyspace.evicted);
  expect(counts.filter((count) => count > 0)).toEqual([1]);
});
