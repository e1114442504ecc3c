/** Scripted cases of the promise that a connected subscriber misses no acknowledged message. */
import { latin1Bytes } from "sherd/core/base";
import { slotOfKey } from "sherd/core/execution/commands";
import { coordinatorOf, RESP_PORT_MODES } from "sherd/core/replication/cluster";
import { describe, expect, test, vi } from "vitest";
import { type Command, intercept, kill, start } from "../testing/pubsub-scenario.ts";
import { LAST_RELEASE_DIRECTORY } from "../upgrade.ts";

/** The keys `a` and `b` are in different shards. */
const script = (text: string, ...keys: string[]): string[] => [
  "EVAL",
  "for _, key in ipairs(KEYS) do redis.call('incr', key) end redis.call('publish', 'c', ARGV[1]) return 1",
  `${keys.length}`,
  ...keys,
  text,
];

describe("a script's message survives the leader that has sent it to nobody", () => {
  test.each([3, 5])("with %i nodes, and arrives once and before later ones", (nodes) => {
    const { scenario, leader, second, open, subscribe } = start({ nodes });
    const subscribers = scenario.others(leader).map(subscribe);
    const client = open(second);
    client.ask(script("first", "a"));
    for (const host of scenario.others(leader)) intercept(host, leader);
    expect(client.ask(script("second", "a"))).toBe("1");
    kill(leader);
    expect(client.ask(script("third", "a"))).toBe("1");
    scenario.runFor(12_000);
    for (const each of subscribers)
      expect(each).toMatchObject({ replies: ["first", "second", "third"], isClosed: false });
  });

  test.each([["a"], ["a", "b"]])("in a numbered transaction on %s that is repeated through another node", (...keys) => {
    const { scenario, cluster, open, subscribe } = start({ shards: 2 });
    const { node } = cluster.hosts[0]!;
    const group = keys.length > 1 ? coordinatorOf(node!.map)! : node!.shardOf(slotOfKey(latin1Bytes("a")))!;
    const source = cluster.hosts.find((host) => host.node?.replicaOf(group)?.leads)!;
    const others = scenario.others(source);
    const subscribers = others.map(subscribe);
    for (const host of others) intercept(host, source);
    const first = open(source);
    const transaction = ["MULTI", script("m", ...keys), `SHERD.ONCE ${first.ask("SHERD.OPEN a 1")} 2 2 EXEC`];
    first.send(...transaction);
    scenario.runFor(200);
    expect(first.replies).toEqual(["OK", "QUEUED"]);
    kill(source);
    scenario.runFor(2_000);
    const retry = open(others[0]!);
    expect([retry.ask(...transaction), retry.ask("GET a")]).toEqual(["[1]", '"1"']);
    scenario.runFor(4_000);
    for (const each of subscribers) expect(each).toMatchObject({ replies: ["m"], isClosed: false });
  });
});

describe.each(RESP_PORT_MODES)("in the mode %s", (respPortMode) => {
  test.each<[string, Command[], boolean?]>([
    ["PUBLISH", ["PUBLISH c m"]],
    ["PUBLISH on the cluster port", ["PUBLISH c m"], true],
    ["SPUBLISH", ["SPUBLISH s m"]],
    ["a transaction without keys", ["MULTI", "PUBLISH c m", "EXEC"]],
    ["a transaction that writes", ["MULTI", "INCR a", "PUBLISH c m", "EXEC"]],
    ["a transaction that reads", ["MULTI", "GET a", "PUBLISH c m", "EXEC"]],
  ])(
    "a node that was given up for %s closes its subscribers, although the sender dies",
    (_, commands, isClusterPort) => {
      const { scenario, leader, second, third, open, subscribe } = start({ serverInfoOf: () => ({ respPortMode }) });
      const [reached, skipped] = [subscribe(leader), subscribe(third)];
      for (const each of [reached, skipped]) each.ask("SSUBSCRIBE s");
      intercept(third, second);
      expect(open(second, isClusterPort).ask(...commands)).not.toContain("error");
      kill(second);
      scenario.runFor(4_000);
      expect(skipped).toMatchObject({ replies: [], isClosed: true });
      expect(reached).toMatchObject({ replies: [expect.stringMatching(/^m$|"m"/)], isClosed: false });
    },
  );
});

test("a subscriber is closed before it gets a message that follows a lost one", () => {
  const { scenario, second, third, open, subscribe } = start();
  const [subscriber, client] = [subscribe(third), open(second)];
  const loss = intercept(third, second);
  client.send("PUBLISH c lost");
  scenario.runFor(50);
  loss.mockRestore();
  client.send("PUBLISH c later");
  scenario.runFor(50);
  expect(subscriber).toMatchObject({ replies: [], isClosed: true });
});

test("a subscriber is closed although a script's message arrives behind a lost PUBLISH", () => {
  const { scenario, leader, second, third, open, subscribe } = start();
  const [reached, skipped] = [subscribe(leader), subscribe(third)];
  intercept(third, second);
  expect(open(second).ask("PUBLISH c lost", script("later", "a"))).toBe("1");
  scenario.runFor(4_000);
  expect(skipped).toMatchObject({ replies: ["later"], isClosed: true });
  expect(reached).toMatchObject({ replies: ["lost", "later"], isClosed: false });
});

test("a node whose map is older than a peer's records its message, because a node may have joined", () => {
  const { scenario, leader, second, third, open } = start();
  const client = open(second);
  const records = (): number | undefined => leader.node?.replicaOf(scenario.group)?.stateMachine.lastMessage;
  client.ask("PUBLISH c m");
  expect(records()).toBe(0);
  const { map } = third.node!.components;
  vi.spyOn(map, "current", "get").mockReturnValue({ ...map.current, version: map.current.version + 1 });
  client.ask("PUBLISH c m");
  expect(records()).toBe(1);
});

describe.each(["leader", "third"] as const)("the loss of the %s node", (role) => {
  const publishAll = (client: { ask(...commands: Command[]): string }, round: number): string[] => {
    expect(client.ask(`PUBLISH c p${round}`)).toMatch(/^\d$/);
    expect(client.ask("MULTI", "INCR a", `PUBLISH c t${round}`, "EXEC")).toMatch(/^\[\d+ [01]\]$/);
    expect(client.ask(script(`s${round}`, "a"))).toBe("1");
    return ["p", "t", "s"].map((kind) => `${kind}${round}`);
  };

  test.each([
    ["kill", 1_000],
    ["hang", 2_500],
  ])("by a %s delays publishers once, and closes no other node's subscribers", (fault, delayMsMax) => {
    const { scenario, second, open, subscribe, elapsedMs, ...hosts } = start();
    const subscribers = scenario.others(hosts[role]).map(subscribe);
    const client = open(second);
    const sent = publishAll(client, 0);
    if (fault === "kill") kill(hosts[role]);
    else hosts[role].process?.pause();
    expect(elapsedMs(() => sent.push(...publishAll(client, 1)))).toBeLessThan(delayMsMax);
    for (let round = 2; round < 16; round += 1) {
      expect(elapsedMs(() => sent.push(...publishAll(client, round)))).toBeLessThan(50);
      scenario.runFor(1_000);
    }
    for (const each of subscribers) expect(each).toMatchObject({ replies: sent, isClosed: false });
  });

  test("for a moment leaves its own subscribers connected, with all messages", () => {
    const { scenario, second, open, subscribe, ...hosts } = start();
    const subscriber = subscribe(hosts[role]);
    hosts[role].process?.pause();
    const sent = publishAll(open(second), 0);
    scenario.runFor(1_000);
    hosts[role].process?.resume();
    scenario.runFor(5_000);
    expect([subscriber.replies.toSorted(), subscriber.isClosed]).toEqual([sent.toSorted(), false]);
  });

  test("does not close the subscribers that come after its restart", () => {
    const { scenario, second, open, subscribe, ...hosts } = start();
    const client = open(second);
    kill(hosts[role]);
    publishAll(client, 0);
    hosts[role].start();
    scenario.waitUntil("the node is ready", () => hosts[role].node?.status().ready === true);
    const subscriber = subscribe(hosts[role]);
    scenario.runFor(4_000);
    const sent = publishAll(client, 1);
    scenario.runFor(4_000);
    expect(subscriber).toMatchObject({ replies: sent, isClosed: false });
  });
});

test("without a quorum, no message is acknowledged, and subscribers are closed again and again", () => {
  const { scenario, second, open, subscribe } = start();
  scenario.isolate(second);
  expect(open(second).ask("PUBLISH c m")).toContain("INDETERMINATE");
  for (let round = 0; round < 2; round += 1) {
    const subscriber = subscribe(second);
    scenario.waitUntil("the subscriber is closed", () => subscriber.isClosed, { msMax: 10_500 });
  }
  expect(open(second).ask("MULTI", "PUBLISH c m", "EXEC")).toContain("INDETERMINATE");
});

test("a read-only cluster acknowledges messages while a node is down", () => {
  const { second, third, open } = start();
  const client = open(second);
  expect(client.ask("SHERD.STANDBY FENCE")).not.toContain("error");
  kill(third);
  expect([client.ask("SET a 1"), client.ask("PUBLISH c m")]).toEqual([expect.stringContaining("READONLY"), "0"]);
});

test("concurrent publishers of all kinds wait for a hanging follower only once", () => {
  const { scenario, leader, second, third, open } = start();
  const kinds = [["PUBLISH c m"], [script("m", "a")], ["MULTI", "INCR a", "PUBLISH c m", "EXEC"]];
  const clients = [leader, second].flatMap((host) => kinds.map((commands) => ({ ...open(host), commands })));
  third.process?.pause();
  for (const { send, commands } of clients) {
    send(...commands);
    scenario.runFor(10);
  }
  // One wait takes a second, plus up to 200 ms for ticks and publish records. Two would take 2 s.
  scenario.runFor(1_300);
  for (const { replies, commands } of clients) expect(replies).toHaveLength(commands.length);
});

test("transactions and scripts without messages do not wait for a hanging node", () => {
  const { scenario, second, third, open, elapsedMs } = start();
  const [publisher, other] = [open(second), open(second)];
  third.process?.pause();
  publisher.send(script("m", "a"));
  scenario.runFor(20);
  expect(elapsedMs(() => other.ask("MULTI", "INCR a", "PING", "EXEC", ["EVAL", "return 1", "0"]))).toBeLessThan(20);
  expect(publisher.replies).toEqual([]);
});

describe("one connection's messages keep their order", () => {
  test.each(["leader", "second"] as const)("on all paths, if those from the %s node are slow", (role) => {
    const { scenario, second, third, open, subscribe, ...hosts } = start({ shards: 2 });
    const [subscriber, client] = [subscribe(third), open(second)];
    intercept(third, { ...hosts, second }[role], (deliver) => scenario.world.after(30, deliver));
    const paths: ((text: string) => Command[])[] = [
      (text) => [`PUBLISH c ${text}`],
      (text) => ["MULTI", `PUBLISH c ${text}`, "EXEC"],
      (text) => ["MULTI", "INCR a", "INCR b", `PUBLISH c ${text}`, "EXEC"],
      ...[["a"], ["b"], ["a", "b"]].map((keys) => (text: string) => [script(text, ...keys)]),
    ];
    const pairs = paths.flatMap((first) => paths.flatMap((next) => [first, next]));
    for (const [at, path] of pairs.entries()) client.ask(...path(`${at}`));
    expect(subscriber.take(pairs.length)).toEqual(pairs.map((_, at) => `${at}`));
  });

  test.each([["a"], ["a", "b"]])(
    "in a pipeline of transactions on %s, of which only some wait for a script",
    (...keys) => {
      const { second, third, open, subscribe } = start({ shards: 2 });
      const subscriber = subscribe(third);
      const numbers = Array.from({ length: 20 }, (_, at) => `${at}`);
      const body = (at: number): Command[] =>
        at % 3 === 0 ? [script("s", ...keys)] : keys.map((key) => `INCR ${key}`);
      open(second).ask(...numbers.flatMap((text, at) => ["MULTI", ...body(at), `PUBLISH c ${text}`, "EXEC"]));
      expect(subscriber.take(27).filter((text) => text !== "s")).toEqual(numbers);
    },
  );

  test("behind the reply to a transaction that has subscribed", () => {
    const { second, open } = start();
    const client = open(second);
    client.send("MULTI", "SUBSCRIBE c", "PUBLISH c m", "EXEC");
    expect(client.take(5).slice(3)).toEqual(['[["subscribe" "c" 1] 1]', "m"]);
  });
});

test.each(RESP_PORT_MODES)("the mode %s decides only which subscribers PUBLISH counts", (respPortMode) => {
  const { second, third, open, subscribe } = start({ serverInfoOf: () => ({ respPortMode }) });
  const subscribers = [second, third].map(subscribe);
  expect(open(second).ask("PUBLISH c 1")).toBe(respPortMode === "single" ? "2" : "1");
  expect(open(second, true).ask("PUBLISH c 2")).toBe("1");
  for (const each of subscribers) expect(each.take(2)).toEqual(["1", "2"]);
});

test("publishing goes on if a node fails just as an upgrade is finished", () => {
  const { scenario, leader, second, third, open, subscribe } = start({
    newDirectoryLevels: LAST_RELEASE_DIRECTORY,
  });
  const [subscriber, client] = [subscribe(leader), open(second)];
  leader.process?.run(() => expect(leader.node?.finishUpgrade([])).toBeUndefined());
  kill(third);
  scenario.runFor(5_000);
  expect([client.ask("PUBLISH c m"), subscriber.take(1)]).toEqual(["1", ["m"]]);
});

test("a node that is behind with a crowd slows that channel's publisher on another node, and no other", () => {
  const { leader, second, open, subscribe, elapsedMs } = start();
  const crowd = Array.from({ length: 20 }, () => subscribe(leader));
  const client = open(second);
  const publishMs = (channel: string, count: string): number =>
    elapsedMs(() => expect(client.ask(`PUBLISH ${channel} m`)).toBe(count));
  expect(publishMs("c", "20")).toBeLessThan(100);
  vi.spyOn(leader.connections!.pubsub.backlog, "isBehind", "get").mockReturnValue(true);
  expect(publishMs("c", "20")).toBeGreaterThanOrEqual(450);
  expect(publishMs("other", "0")).toBeLessThan(100);
  for (const each of crowd) expect(each).toMatchObject({ replies: ["m", "m"], isClosed: false });
});
