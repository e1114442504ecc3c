import type { ProxyOptions } from "sherd/core/proxy";
import { describe, expect, test } from "vitest";
import { atHome, LaneScenario, onLanes, sharedSite, TAGS, times } from "../testing/lane-scenario.ts";
import type { Line } from "../testing/proxy-scenario.ts";

const [oneShard, threeShards] = [sharedSite(1), sharedSite(3)];

function start(site = oneShard(), options: Partial<ProxyOptions> = {}) {
  const run = new LaneScenario(site, options);
  const client = run.routed();
  const direct = site.direct(run.node);
  const roundsOf = (...lines: Line[]): number => {
    const { rounds } = run.proxy.counts;
    client.ask(...lines);
    return run.proxy.counts.rounds - rounds;
  };
  /** Delays the request that contains "first", and tells whether a later write of the key takes effect meanwhile. */
  const overtakes = (first: Line, key: string, later: Line = `SET ${key} later`): boolean => {
    direct.ask(`DEL ${key}`);
    const wire = site.delayRequest("first", () => client.send(first, later));
    run.runFor(60);
    const [value] = direct.ask(`GET ${key}`);
    wire.deliver();
    wire.delayed = undefined;
    expect([...client.take(2), ...direct.ask(`GET ${key}`)]).toEqual(["OK", "OK", "later"]);
    return value === "later";
  };
  return { run, site, client, direct, roundsOf, overtakes };
}

describe("what joins a round", () => {
  test.each<[string, (at: number) => Line[]]>([
    ["transactions", (at) => ["MULTI", `INCR k${at % 7}`, "EXEC"]],
    ["LREMs", (at) => [`LREM l${at} 1 1`]],
    ["sliding windows", (at) => [`ZREMRANGEBYSCORE z${at} 0 1`, `ZADD z${at} 1 m`, `ZCARD z${at}`, `EXPIRE z${at} 99`]],
  ])("100 %s take at most twice their direct time", (_name, make) => {
    const { run, client, direct } = start();
    const lines = times(100, make);
    run.openLanes(client, ...lines);
    // The latencies of disks and links are random, so one pipeline would say little.
    const [alone, proxied] = [direct, client].map((each) => {
      direct.ask("FLUSHALL");
      each.received = "";
      const ms = run.timeOf(() => times(5, () => each.ask(...lines)));
      return { ms, received: each.received };
    });
    expect(proxied!.received).toBe(alone!.received);
    expect(proxied!.ms).toBeLessThanOrEqual(2 * alone!.ms);
  });

  test.each([
    ["MULTI is denied", "-multi", "INCR n"],
    ["EXEC is denied", "-exec", "INCR n"],
    ["a command is denied", "-decr", "DECR n"],
    ["a key is denied", "resetkeys ~n ~*warm", "INCR secret"],
    ["a command fails", "+lpush", "LPUSH n x"],
    ["a command is malformed", "+set", "SET n 1 EX"],
  ])("joined transactions get a node's replies if %s", (_name, rules, line) => {
    const { run, site, direct: admin } = start();
    admin.ask(`ACL SETUSER app reset on >pw ~* +@all ${rules}`);
    run.runFor(300);
    const [direct, client] = [site.direct(), run.routed("AUTH app pw")];
    direct.ask("AUTH app pw");
    const lines = [
      "INCR n",
      "MULTI",
      "INCR n",
      "EXEC",
      "MULTI",
      "INCR n",
      line,
      "EXEC",
      line,
      "MULTI",
      "INCR n",
      "EXEC",
      "GET n",
    ];
    const expected = [lines.flatMap((each) => direct.ask(each)), admin.ask("GETDEL n")];
    expect([client.ask(...lines), admin.ask("GETDEL n")]).toEqual(expected);
    expect(run.lanes.some(({ sent }) => sent.includes("GUARD"))).toBe(true);
  });

  test("a full round ends between two transactions", () => {
    const { site, client } = start();
    const sizes: number[] = [];
    site.onWrite = (_wire, text) => void sizes.push(text.split("INCR").length - 1);
    client.ask(...times(3, () => ["MULTI", ...times(100, () => ["INCR n"]), "EXEC"]));
    expect(sizes.filter((size) => size > 0)).toEqual([200, 100]);
  });

  test("long writes go home one by one after a slow round, and then join again", () => {
    const { run, site, client, roundsOf } = start();
    const lines = times(4, () => ["LREM l 1 x"]);
    run.openLanes(client, ...lines);
    expect(roundsOf(...lines)).toBe(1);
    const lane = site.delayRequest("LREM", () => client.send(...lines));
    run.runFor(80);
    lane.deliver();
    lane.delayed = undefined;
    client.take(4);
    expect(run.trace(client, ...lines)).toEqual(atHome("0", "0", "0", "0"));
    expect(times(3, () => [roundsOf(...lines)])).toEqual([4, 2, 1]);
    expect(run.trace(client, ...lines).onLanes).toBe(4);
  });

  test("lookups join after a few large replies, but not while most are large", () => {
    const { client, roundsOf } = start();
    const pairs = (key: string, count: number) => times(count, () => ["INCR n", `GET ${key}`]);
    client.ask(["SET", "large", "x".repeat(100_000)], ...times(64, () => ["GET n"]), "GET large");
    expect(roundsOf(...pairs("n", 100))).toBe(1);
    client.ask(...times(9, () => ["GET large"]));
    // At the recent average of 13 KB, 100 replies would exceed a round's budget.
    expect(roundsOf(...pairs("n", 100))).toBe(2);
    client.ask(...times(15, () => ["GET large"]));
    expect(roundsOf(...pairs("large", 3))).toBe(3);
    client.ask(...times(200, () => ["GET n"]));
    expect(roundsOf(...pairs("n", 100))).toBe(1);
  });
});

describe("the order of a pipeline", () => {
  const script = (key: string, value: string, used = key): Line => [
    "EVAL",
    "return redis.call('set', ARGV[1], ARGV[2])",
    "1",
    key,
    used,
    value,
  ];

  test.each([undefined, "no", "slot"] as const)(
    "is that of the manual with the proxy's setting %s",
    (orderedPipelines) => {
      const { overtakes } = start(threeShards(), { orderedPipelines });
      const crossShard = "MSET {a} first {b} first";
      expect({
        sameKey: overtakes("SET {a} first", "{a}"),
        sameShard: overtakes("SET {a} first", "{d}"),
        sameTag: overtakes(crossShard, "{b}x"),
        beforeCrossShard: overtakes("SET {a} first", "{b}", "MSET {a} later {b} later"),
        afterCrossShard: overtakes(crossShard, "{c}"),
        scriptAfterCrossShard: overtakes(crossShard, "{c}", script("{c}", "later")),
        otherShard: overtakes("SET {a} first", "{b}"),
      }).toEqual({
        sameKey: false,
        sameShard: false,
        sameTag: false,
        beforeCrossShard: false,
        afterCrossShard: orderedPipelines === "slot",
        scriptAfterCrossShard: false,
        otherShard: orderedPipelines !== undefined,
      });
    },
  );

  test("a script is a barrier until it has stayed in its shard 100 times, and again once it has left it", () => {
    const { run, client, overtakes } = start(threeShards(), { orderedPipelines: "no" });
    run.openLanes(client, script("{a}", "1"));
    expect(overtakes(script("{a}", "first"), "{b}")).toBe(false);
    for (let turn = 0; turn < 10; turn += 1) client.ask(...times(10, () => [script("{a}", "1")]));
    expect(overtakes(script("{a}", "first"), "{b}")).toBe(true);
    expect(run.trace(client, script("{a}", "1", "{b}"))).toEqual({ replies: ["OK"], onLanes: 0, fallbacks: 1 });
    expect(overtakes(script("{a}", "first", "{b}"), "{b}")).toBe(false);
  });

  test("a client's option outranks the proxy's until RESET, also on a new home", () => {
    const { run, client, overtakes } = start(threeShards(), { orderedPipelines: "no" });
    const order = () => [...client.ask("SHERD.OPTION ordered-pipelines"), overtakes("SET {a} first", "{b}")];
    for (const [line, ...expected] of [
      ["PING", "no", true],
      ["SHERD.OPTION ordered-pipelines yes", "yes", false],
      ["RESET", "no", true],
    ] as const) {
      client.ask(line);
      expect(order()).toEqual(expected);
      run.homeOf(client).break();
      expect(order()).toEqual(expected);
    }
  });

  test("one client can give up the cluster's order", () => {
    const { run, client } = start(threeShards());
    const unordered = run.routed("SHERD.OPTION ordered-pipelines no");
    expect(run.trace(unordered, "INCR {a}", "INCR {b}")).toEqual(onLanes("1", "1"));
    expect(run.trace(client, "INCR {a}", "INCR {b}")).toEqual(atHome("2", "2"));
  });

  test("the log gives its advice once, and only if order sends most commands to the coordinator", () => {
    const site = threeShards();
    const spread = times(340, () => TAGS.map((tag) => `INCR ${tag}`));
    const [ordered, unordered, mixed] = [start(site), start(site, { orderedPipelines: "no" }), start(site)];
    const all = [ordered, unordered, mixed];
    mixed.client.ask(...times(1_100, () => ["GET {a}"]));
    for (const senders of [all, [ordered]]) {
      for (const { client } of senders) client.ask(...spread);
      site.scenario.runFor(10_000);
      expect(all.map(({ run }) => run.log.filter((line) => line.includes("--ordered-pipelines slot")).length)).toEqual([
        1, 0, 0,
      ]);
    }
  });
});

test("without routing, the proxy connects only to its own node", () => {
  const run = new LaneScenario(threeShards(), { routing: false, orderedPipelines: "no" });
  const client = run.connect();
  for (const turn of ["1", "2", "3", "4"])
    for (const name of ["INCR", "GET"])
      expect(run.trace(client, ...TAGS.map((tag) => `${name} ${tag}`))).toEqual(atHome(turn, turn, turn));
  expect(run.site.wires.some(({ isLane, isClosed, host }) => isLane || (!isClosed && host !== run.node))).toBe(false);
});
