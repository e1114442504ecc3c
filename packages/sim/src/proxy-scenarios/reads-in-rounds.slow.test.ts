/** Reads, messages and PING among the writes of a round. */
import type { ProxyOptions } from "sherd/core/proxy";
import { describe, expect, test } from "vitest";
import { error, LaneScenario, sharedSite, TAGS, times } from "../testing/lane-scenario.ts";
import type { Line, ProxiedSite } from "../testing/proxy-scenario.ts";

const [oneShard, threeShards] = [sharedSite(1), sharedSite(3)];
const GET_SCRIPT = "return(redis.call('get',KEYS[1]))";

function start(site: ProxiedSite = oneShard(), options: Partial<ProxyOptions> = {}) {
  const run = new LaneScenario(site, options);
  const client = run.routed();
  const direct = site.direct(run.node);
  /** Returns the replies, and the numbers of numbered requests and of refused ones. */
  const measure = (...lines: Line[]) => {
    const { rounds } = run.proxy.counts;
    // A hedge has the same sequence number, and gets the same refusal.
    const refused = new Set<string | undefined>();
    site.editReply = (text, { sent }) => {
      if (text.includes("-ROUNDLIMIT")) refused.add(sent.match(/\d{10,}/g)?.at(-1));
      return text;
    };
    const replies = client.ask(...lines);
    site.editReply = undefined;
    return { replies, rounds: run.proxy.counts.rounds - rounds, refusals: refused.size };
  };
  const subscribe = () => {
    const subscriber = site.direct(run.node);
    subscriber.ask("SUBSCRIBE c");
    return (): string[] => {
      run.runFor(50);
      subscriber.events?.onClose();
      return subscriber.replies.map((reply) => reply.replace(/^\[message c (.*)]$/, "$1"));
    };
  };
  const fill = (key: string, count: number, bytes: number) =>
    direct.ask(["RPUSH", key, ...times(count, () => ["x".repeat(bytes)])]);
  return { run, site, client, direct, measure, subscribe, fill };
}

describe.each([
  ["one shard", oneShard, undefined, 1],
  ["ordered shards", threeShards, undefined, 1],
  ["shards ordered by slot", threeShards, "slot", 3],
] as const)("%s", (_name, siteOf, orderedPipelines, parts) => {
  const open = () => start(siteOf(), { orderedPipelines });
  const writes = TAGS.map((tag) => `INCR ${tag}n`);

  test.each([
    ["LRANGE {a}l 0 -1"],
    ["XREAD COUNT 1 STREAMS {a}x 0"],
    ["MULTI", "LRANGE {a}l 0 -1", "EXPIRE {a}l 99", "EXEC"],
    ["MULTI", "INCR {a}m", "PING", "EXEC"],
    ["LREM {a}l 1 a"],
    ["PUBLISH c m"],
    ["PING", "ECHO e"],
  ])("%s ends no round, and gets the node's reply", (...guest) => {
    const { direct, measure } = open();
    const lines = times(10, () => [...writes, ...guest]);
    const reset = () => direct.ask("FLUSHALL", "RPUSH {a}l a b", "XADD {a}x 1-1 f v");
    reset();
    const replies = direct.ask(...lines);
    reset();
    expect(measure(...lines)).toEqual({ replies, rounds: parts, refusals: 0 });
  });

  test("transactions that publish share one round, once the client has sent enough of them to keep its rounds whole", () => {
    const { direct, measure } = open();
    const lines = times(20, () => [...writes, "MULTI", "INCR {a}m", "PUBLISH c m", "EXEC"]);
    const replies = direct.ask(...lines);
    measure(...lines);
    direct.ask("FLUSHALL");
    expect(measure(...lines)).toEqual({ replies, rounds: 1, refusals: 0 });
  });

  test.each<[string, number, number, Line]>([
    ["reply", 100, 1_000, "LRANGE {a}l 0 -1"],
    ["work", 1_200, 1_000, "LPOS {a}l none"],
    ["script", 1, 1, ["EVAL_RO", "for i = 1, 999 do redis.call('llen', KEYS[1]) end return 1", "1", "{a}l"]],
  ])(
    "a read with too much %s leaves its round without effect, and then goes the ordinary way",
    (name, count, bytes, read) => {
      const { direct, measure, fill } = open();
      fill("{a}l", count, bytes);
      const [reply] = direct.ask(read);
      const lines = [...writes, read, ...writes];
      const repliesFrom = (from: number) => [...writes.map(() => `${from}`), reply, ...writes.map(() => `${from + 1}`)];
      // By slot, a read-only script runs after the parts, and outside the log.
      const refusals = name === "script" && orderedPipelines === "slot" ? 0 : 1;
      expect(measure(...lines)).toMatchObject({ replies: repliesFrom(1), refusals });
      expect(measure(...lines)).toMatchObject({ replies: repliesFrom(3), refusals: 0 });
    },
  );

  test("a transaction with a large read runs once, without the limit", () => {
    const { measure, fill } = open();
    fill("{a}l", 100, 1_000);
    const { replies, refusals } = measure(...writes, "MULTI", "LRANGE {a}l 0 -1", "INCR {a}n", "EXEC", ...writes);
    expect([replies[6]?.length, replies[6]?.slice(-3), ...replies.slice(7), refusals]).toEqual([
      100 * 1_001 + 5,
      " 2]",
      "3",
      "2",
      "2",
      1,
    ]);
  });

  test("messages keep their order, also with those of transactions and scripts", () => {
    const { client, subscribe } = open();
    const messages = subscribe();
    const script = (text: string): Line => ["EVAL", "redis.call('publish', 'c', ARGV[1])", "1", "{b}k", text];
    const replies = client.ask(
      "PUBLISH c 1",
      ...writes,
      "MULTI",
      "PUBLISH c 2",
      "INCR {a}n",
      "PUBLISH c 3",
      "EXEC",
      "PUBLISH c 4",
      script("5"),
      "PUBLISH c 6",
      ...writes,
      script("7"),
    );
    expect(replies.slice(8, 10)).toEqual(["[1 2 1]", "1"]);
    expect(messages()).toEqual(["1", "2", "3", "4", "5", "6", "7"]);
  });

  /** It counts its runs, and publishes its argument if it has one. */
  const counting = (tag: string, ...message: string[]): Line => [
    "EVAL",
    "if ARGV[1] then redis.call('publish', 'c', ARGV[1]) end return redis.call('incr', KEYS[1])",
    "1",
    `${tag}n`,
    ...message,
  ];

  test("a script behind a message ends no round, except for a while after one has published", () => {
    const { measure, subscribe } = open();
    const lines = times(10, () => ["PUBLISH c m", counting("{a}")]);
    // By slot, it takes some such scripts to keep the client's rounds whole.
    for (let turn = 0; turn < 3; turn += 1) measure(...lines);
    measure("DEL {a}n");
    expect(measure(...lines)).toMatchObject({ rounds: 1, refusals: 0 });
    const messages = subscribe();
    const publishing = ["PUBLISH c 1", counting("{a}", "2")];
    expect(measure(...publishing)).toMatchObject({ replies: ["1", "11"], refusals: 1 });
    expect(measure(...publishing)).toMatchObject({ replies: ["1", "12"], refusals: 0 });
    expect(messages()).toEqual(["1", "2", "1", "2"]);
    const rounds = times(5, () => [measure(...lines).rounds]);
    expect([rounds[0], rounds.at(-1)]).toEqual([10, 1]);
  });

  test("a round whose script publishes behind a message runs each command once, and in order", () => {
    const { client, direct, measure, subscribe } = open();
    // The script then no longer keeps a round in one shard.
    client.ask(...times(110, () => [counting("{a}")]));
    client.ask(...times(50, () => ["PUBLISH c m", counting("{a}")]));
    const lines = [
      ...writes,
      "PUBLISH c 1",
      counting("{a}", "2"),
      counting("{b}"),
      "MULTI",
      "INCR {c}n",
      "PUBLISH c 3",
      "EXEC",
      "PING",
      counting("{a}", "4"),
      ...writes,
      "MSET {a}n 10 {b}n 20",
      "PUBLISH c 5",
      counting("{b}", "6"),
      "PUBLISH c 7",
    ];
    const [expected, actual] = [() => ({ replies: direct.ask(...lines), refusals: 1 }), () => measure(...lines)].map(
      (send) => {
        direct.ask("FLUSHALL");
        const messages = subscribe();
        const { replies, refusals } = send();
        return { replies, isRefused: refusals > 0, messages: messages().join(" ") };
      },
    );
    expect(actual).toEqual({ ...expected, messages: "1 2 3 4 5 6 7" });
  });

  test("a cross-shard write stays behind a script that publishes behind a message", () => {
    const { client } = open();
    client.ask(...times(300, () => [counting("{a}")]), "DEL {a}n");
    const replies = client.ask("INCR {a}n", "PUBLISH c 1", counting("{a}", "2"), "MSET {a}n 10 {b}n 20", "GET {a}n");
    expect(replies).toEqual(["1", "0", "2", "OK", "10"]);
  });

  const reads = ["LRANGE {a}l 0 -1", "GET {b}k", "PING", "HGETALL {c}h"];
  test.each([["TIME"], ["PUBLISH c m"], [`EVAL_RO ${GET_SCRIPT} 1 {a}k`], ["MULTI", "LRANGE {a}l 0 -1", "EXEC"]])(
    "a load of only reads and %s stays out of the log",
    (...more) => {
      const { site, measure, fill } = open();
      fill("{a}l", 2, 1);
      const node = site.hosts[0]!.node!;
      const applied = (): number => {
        site.scenario.runFor(100);
        return node.map.shards.reduce((sum, { group }) => sum + node.replicaOf(group)!.stateMachine.commandCount!, 0);
      };
      const before = applied();
      for (let turn = 0; turn < 20; turn += 1) expect(measure(...reads, ...more, ...reads).rounds).toBe(0);
      // The shards log some work of their own, and the text of a script once.
      expect(applied() - before).toBeLessThan(10);
    },
  );
});

test("a long write that is too large for the coordinator's round runs once, on its shard", () => {
  const { direct, measure, fill } = start(threeShards());
  fill("{a}l", 1_200, 1_000);
  direct.ask("RPUSH {a}l y y");
  const lines = ["INCR {b}n", "LREM {a}l 1 y", "INCR {c}n"];
  expect(measure(...lines)).toEqual({ replies: ["1", "1", "1"], rounds: 4, refusals: 1 });
  expect(measure(...lines)).toEqual({ replies: ["2", "1", "2"], rounds: 3, refusals: 0 });
});

test("the session stores a refusal, so a copy of the round cannot succeed once the value has shrunk", () => {
  const { run, site, client, direct, fill } = start();
  fill("l", 100, 1_000);
  const wire = site.loseReply("BOUNDED", () => client.send("INCR n", "LRANGE l 0 -1"));
  const request = wire.sent.slice(wire.sent.lastIndexOf("*2\r\n$11\r\nSHERD.ROUND"));
  direct.ask("LTRIM l 0 0");
  direct.events?.onData(Buffer.from(request, "latin1"));
  expect(direct.take(4).at(-1)).toEqual(error("ROUNDLIMIT"));
  wire.break();
  expect(client.take(2)).toEqual(["1", `[${"x".repeat(1_000)}]`]);
  run.runFor(100);
  expect(direct.ask("GET n")).toEqual(["1"]);
});

test("only the read that was too large leaves the rounds, and it returns when its replies are small", () => {
  const { measure, fill } = start();
  fill("large", 100, 1_000);
  const pairs = (read: string) => times(4, () => ["INCR n", read]);
  expect(measure(...pairs("HGETALL h"), "LRANGE large 0 -1", ...pairs("HGETALL h"))).toMatchObject({ rounds: 3 });
  const rounds = times(6, () => [measure(...pairs("LRANGE small 0 -1")).rounds]);
  expect([rounds[0], rounds.at(-1)]).toEqual([4, 1]);
});

test("the replies of a round's reads are limited together, and their mean size then limits the rounds", () => {
  const { measure, fill } = start();
  fill("l", 30, 1_000);
  const lines = times(10, () => ["INCR n", "LRANGE l 0 -1"]);
  expect(measure(...lines).refusals).toBe(1);
  for (let turn = 0; turn < 2; turn += 1) measure(...lines);
  expect(measure(...lines)).toMatchObject({ rounds: 3, refusals: 0 });
});

test("reads join no round while the sessions store many replies", () => {
  const { run, site, measure, fill } = start();
  fill("l", 60, 1_000);
  const others = times(40, () => [run.connect()]);
  for (const other of others) other.ask("PING");
  for (const other of others) other.send("INCR n", ...times(4, () => ["LRANGE l 0 -1"]));
  for (const other of others) other.take(5);
  const lines = ["INCR n", "HGETALL h", "INCR n"];
  expect(measure(...lines).rounds).toBe(2);
  site.scenario.runFor(61_000);
  expect(measure(...lines).rounds).toBe(1);
});

test("a message follows the writes before it, and costs them neither their lane nor their hedge", () => {
  const { run, site, client, direct, subscribe } = start();
  const lines = ["INCR n", "PUBLISH c m", "INCR n"];
  expect(run.trace(client, ...lines)).toEqual({ replies: ["1", "0", "2"], onLanes: 2, fallbacks: 0 });
  const messages = subscribe();
  const lane = site.delayRequest("INCR", () => client.send(...lines));
  site.before("INCR", (home) => {
    home.delayed = [];
  });
  run.runFor(200);
  expect(messages()).toEqual([]);
  const { hedges } = run.proxy.counts;
  expect(client.take(3, 2_000)).toEqual(["3", "0", "4"]);
  expect(run.proxy.counts.hedges).toBe(hedges + 1);
  lane.deliver();
  expect(direct.ask("GET n")).toEqual(["4"]);
});

test("a subscriber gets its own messages after the replies to its earlier commands", () => {
  const { run } = start();
  const client = run.connect();
  client.ask("HELLO 3", "SUBSCRIBE c");
  client.send("INCR n", "PUBLISH c 1", "PUBLISH c 2", "PING");
  run.runFor(100);
  client.events?.onClose();
  run.runFor(50);
  expect([client.replies[0], client.replies.length]).toEqual(["1", 6]);
});

test.each(["GET k", "HGETALL h"])("%s of a client that caches joins no round", (read) => {
  const { client, measure } = start();
  const lines = ["INCR n", read, "INCR n"];
  expect(measure(...lines).rounds).toBe(1);
  client.ask("HELLO 3", "CLIENT TRACKING ON");
  expect(measure(...lines).rounds).toBe(2);
});

test("a refused round sends no message of its scripts, so the repetition sends the only one", () => {
  const { measure, subscribe, fill } = start();
  fill("l", 100, 1_000);
  const messages = subscribe();
  const script = ["EVAL", "redis.call('publish', 'c', 'm')", "1", "k"];
  expect([measure(script, "LRANGE l 0 -1").refusals, messages()]).toEqual([1, ["m"]]);
});

test("a script whose refusal is lost publishes once, and after the earlier message", () => {
  const { site, client, subscribe } = start();
  const messages = subscribe();
  const script = ["EVAL", "redis.call('publish', 'c', '2') return 2", "1", "k"];
  site.loseReply("SILENT", () => client.send("INCR n", "PUBLISH c 1", script)).break();
  expect([client.take(3), messages()]).toEqual([
    ["1", "1", "2"],
    ["1", "2"],
  ]);
});

test("a transaction publishes although its client has left right behind it", () => {
  const { client, direct, subscribe } = start();
  const messages = subscribe();
  client.send("MULTI", "INCR n", "PUBLISH c m", "EXEC");
  client.events?.onClose();
  expect([messages(), direct.ask("GET n")]).toEqual([["m"], ["1"]]);
});

test("a transaction that has committed publishes, although its reply is lost and its client times out", () => {
  const { run, site, client, direct, subscribe } = start();
  const messages = subscribe();
  site.loseReply("GUARD", () => client.send("MULTI", "INCR n", "PUBLISH c m", "EXEC"));
  run.runFor(250);
  client.events?.onClose();
  run.runFor(3_000);
  expect([messages(), direct.ask("GET n")]).toEqual([["m"], ["1"]]);
});

test.each([
  ["a command is denied", "-decr"],
  ["the channel is denied", "resetchannels &c"],
  ["MULTI is denied", "-multi"],
  ["EXEC is denied", "-exec"],
  ["PING is denied", "-ping"],
])("a transaction publishes as it would directly if %s", (_name, rules) => {
  const { run, site, direct: admin, subscribe } = start();
  admin.ask(`ACL SETUSER app reset on >pw ~* &* +@all ${rules}`);
  run.runFor(300);
  const [direct, client] = [site.direct(), run.routed("AUTH app pw")];
  direct.ask("AUTH app pw");
  const lines = [
    "PUBLISH c 1",
    "INCR n",
    "PING",
    "MULTI",
    "PUBLISH c 2",
    "DECR n",
    "PUBLISH d 3",
    "PING",
    "EXEC",
    "PUBLISH c 4",
  ];
  const [expected, actual] = [direct, client].map((each) => {
    const messages = subscribe();
    return [each.ask(...lines), messages(), admin.ask("GETDEL n")];
  });
  expect(actual).toEqual(expected);
});
