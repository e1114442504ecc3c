/** Reads among the writes of a direct connection, with one shard and several, and in each order of pipelines. */

import { latin1 } from "sherd/core/base";
import { isLoggedRead } from "sherd/core/execution/commands";
import { describe, expect, test } from "vitest";
import { PlantedException, type Sabotage, type SimHost } from "./node/index.ts";
import { type Line, ProxiedSite, type TestClient } from "./testing/proxy-scenario.ts";

const SIZES = { store: { cacheBytesMax: 64 * 1024 * 1024 } };
const times = <Item>(length: number, make: (at: number) => Item): Item[] => Array.from({ length }, (_, at) => make(at));

class Site extends ProxiedSite {
  /** The number of times that each logged read has run, on shards and at the coordinator. */
  readonly runs: Map<string, number>;

  /** A logged read of the key `poison` throws. */
  constructor(shards: number) {
    const runs = new Map<string, number>();
    const commands: Sabotage["commands"] = (commandOf) => (opcode) => {
      const spec = commandOf(opcode);
      const run = spec?.run;
      if (spec === undefined || run === undefined || !isLoggedRead(spec)) return spec;
      return {
        ...spec,
        run(context, slot, args) {
          runs.set(spec.name, (runs.get(spec.name) ?? 0) + 1);
          if (latin1(args[0] as Uint8Array) === "poison") throw new PlantedException("planted mistake");
          return run(context, slot, args);
        },
      };
    };
    super(shards, {}, undefined, SIZES, { sabotage: { commands } });
    this.runs = runs;
    this.scenario.runFor(3_000);
  }

  /** Returns a connection that has seen enough small replies to log its reads. */
  open(host?: SimHost, order = "yes"): TestClient {
    const client = this.direct(host);
    client.ask(`SHERD.OPTION ordered-pipelines ${order}`, ...times(20, () => "GET none"));
    return client;
  }
}

describe.each([
  [1, "yes"],
  [5, "yes"],
  [5, "slot"],
  [5, "no"],
])("%i shards with ordered-pipelines %s", (shards, order) => {
  test("a read that replies with ERR is repeated outside the log, and the writes behind it run once", () => {
    const site = new Site(shards);
    for (const [number, host] of site.hosts.entries()) {
      const [client, other] = [site.open(host, order), site.open(host, order)];
      const pipelineOf = (key: string): Line[] => [`INCR ${key}`, "XINFO STREAM {a}none", `INCR ${key}`, `INCR ${key}`];
      // The two pipelines share an entry, so the checker sees that the rest of the first one has not run there.
      other.send(...pipelineOf(`{a}other${number}`));
      const replies = client.ask(...pipelineOf(`{a}${number}`));
      expect(replies).toEqual(["1", expect.stringMatching(/^-ERR no such key/), "2", "3"]);
    }
    expect(site.runs.get("xinfo|stream")).toBeGreaterThan(0);
    site.scenario.checkReplicas();
  });

  test("a read beyond the limits sees exactly the writes before it, on every node", () => {
    const site = new Site(shards);
    for (const [number, host] of site.hosts.entries()) {
      const client = site.open(host, order);
      const [list, bits] = [`list${number}`, `bits${number}`];
      client.ask(["RPUSH", list, "x".repeat(70_000)], `SETBIT ${bits} 20000000 1`);
      const round = (at: number): Line[] => [
        `MSET a ${at} b ${at} ${list}${at} 1 {${list}} 1 {${bits}} 1`,
        `RPUSH ${list} ${at}`,
        `SETBIT ${bits} ${at} 1`,
        `BITCOUNT ${bits}`,
        `LRANGE ${list} -1 -1`,
        "PING",
        at === 3 ? `LRANGE ${list} 0 -1` : `GETRANGE a 0 -1`,
      ];
      const replies = client.ask(...times(8, round).flat());
      const expected = times(8, (at) => {
        const last = at === 3 ? `[${"x".repeat(70_000)} 0 1 2 3]` : `${at}`;
        return ["OK", `${at + 2}`, "0", `${at + 2}`, `[${at}]`, "PONG", last];
      });
      expect(replies).toEqual(expected.flat());
    }
    expect(site.runs.get("bitcount")).toBeGreaterThan(0);
    site.scenario.checkReplicas();
  });

  test("a load of only reads stays out of the log, and a large read among them gets its reply", () => {
    const site = new Site(shards);
    const client = site.open(undefined, order);
    client.ask(...times(50, (at) => `HSET hash${at} a ${at}`), ["HSET", "large", "a", "x".repeat(70_000)]);
    site.scenario.runFor(100);
    site.runs.clear();
    const reader = site.open(undefined, order);
    const replies = reader.ask(...times(500, (at) => (at === 300 ? "HVALS large" : `HVALS hash${at % 50}`)));
    expect(replies).toEqual(times(500, (at) => `[${at === 300 ? "x".repeat(70_000) : at % 50}]`));
    expect([...site.runs]).toEqual([]);
  });
});

/** The model of sessions, which checks every entry, fails if a session refuses a command for its stored replies. */
test.each([1, 5])("with %i shards, the replies of logged reads do not fill a node's session", (shards) => {
  const site = new Site(shards);
  const value = "x".repeat(50_000);
  for (const host of site.hosts) {
    const client = site.open(host);
    client.ask(["HSET", "hash", "a", value], "DEL a b", "HVALS hash");
    const fromMs = site.world.nowMs;
    const replies = client.ask(...times(200, (at) => [`INCR ${"ab"[at % 2]}`, "HVALS hash"]).flat());
    const shown = replies.map((reply) => (reply === `[${value}]` ? "value" : reply));
    expect(shown).toEqual(times(200, (at) => [`${1 + (at >> 1)}`, "value"]).flat());
    expect(site.world.nowMs - fromMs).toBeLessThan(1_000);
  }
  expect(site.runs.get("hvals")).toBeGreaterThan(200);
});

test("CLIENT CACHING applies to the logged read that follows it, and to no other", () => {
  const site = new Site(1);
  const client = site.open();
  client.ask("HELLO 3", "CLIENT TRACKING ON OPTIN");
  const script = (key: string): Line => ["EVAL_RO", "return redis.call('hgetall', KEYS[1])", "1", key];
  const yes = "CLIENT CACHING YES";
  client.ask("SET k 1", yes, "HGETALL a", "HGETALL b", yes, "PING", "HGETALL c", yes, script("d"), script("e"));
  expect([site.runs.has("hgetall"), site.runs.has("eval")]).toEqual([true, true]);
  site.open().ask(...["a", "b", "c", "d", "e"].map((key) => `HSET ${key} f 1`));
  site.scenario.runFor(200);
  expect(client.replies.join(" ").match(/\b[a-e]\b/g)).toEqual(["a", "d"]);
});

test("messages among writes and scripts keep their order, and do not wait for each other's confirmation", () => {
  const site = new Site(5);
  const subscriber = site.direct(site.hosts[1]);
  subscriber.ask("SUBSCRIBE news");
  const client = site.open(site.hosts[0]);
  const script = (at: number): Line => ["EVAL", `redis.call('publish', 'news', '${at}')`, "1", "a"];
  const timeOf = (between: (at: number) => Line): number => {
    const fromMs = site.world.nowMs;
    client.ask(...times(100, (at) => [`SET a ${at}`, between(at)]).flat());
    return site.world.nowMs - fromMs;
  };
  timeOf((at) => (at % 3 === 2 ? script(at) : `PUBLISH news ${at}`));
  expect(subscriber.take(100)).toEqual(times(100, (at) => `[message news ${at}]`));
  expect(timeOf((at) => `PUBLISH news ${at}`)).toBeLessThan(4 * timeOf(() => "GET a"));
});

test("an exception in a logged read stops the replicas before the writes behind it, as one in a write does", () => {
  const site = new Site(1);
  const client = site.open();
  expect(client.ask("HGETALL poison")).toEqual(["[]"]);
  const processes = site.hosts.map(({ process }) => process);
  client.send("SET k 1", "HGETALL poison", "SET k 2");
  site.scenario.runFor(200);
  expect(processes.some((process, at) => process !== site.hosts[at]?.process)).toBe(true);
  expect(client.replies.length).toBeLessThan(2);
});
