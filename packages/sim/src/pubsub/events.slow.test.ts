/** Scripted cases of the promise that a connected subscriber misses no keyspace notification. */
import { latin1Bytes } from "sherd/core/base";
import type { PeerLinks } from "sherd/core/env";
import { KeyEvents, slotOfKey } from "sherd/core/execution/commands";
import { coordinatorOf } from "sherd/core/replication/cluster";
import { isKeyEventTag, MessageTag } from "sherd/core/replication/messages";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import type { ClusterOptions } from "../cluster.ts";
import type { SimHost } from "../node/index.ts";
import { intercept, kill, start } from "../testing/pubsub-scenario.ts";
import { LAST_RELEASE_DIRECTORY } from "../upgrade.ts";

function startWith(setting: string, options: Partial<ClusterOptions> = {}) {
  const run = start(options);
  expect(run.open(run.leader).ask(["CONFIG", "SET", "notify-keyspace-events", setting])).toBe("OK");
  run.scenario.runFor(1_000);
  const listen = (host: SimHost, subscription = "PSUBSCRIBE __keyevent@0__:*") => {
    const client = run.open(host);
    client.ask(subscription);
    const eventOf = (reply: string): string => reply.replace(/^.*:(\w+)" "(.*)"\]$/s, "$1 $2");
    return () => ({ events: client.replies.map(eventOf), isClosed: client.isClosed });
  };
  return { ...run, listen };
}

const loseEvents = (host: SimHost, from: SimHost) => intercept(host, from, undefined, isKeyEventTag);
const connected = (...events: string[]) => ({ events, isClosed: false });
const closed = (...events: string[]) => ({ events, isClosed: true });
const times = <T>(count: number, make: (at: number) => T): T[] => Array.from({ length: count }, (_, at) => make(at));

describe("events survive the leader that has sent them to nobody", () => {
  test.each([3, 5])("with %i nodes, and arrive once and in order", (nodes) => {
    const { scenario, leader, second, open, listen } = startWith("EA", { nodes });
    const listeners = scenario.others(leader).map((host) => listen(host));
    const client = open(second);
    client.ask("SET a 1");
    for (const host of scenario.others(leader)) intercept(host, leader);
    client.ask("SET b 1 PX 100");
    scenario.runFor(2_000);
    kill(leader);
    client.ask("DEL a");
    scenario.runFor(12_000);
    for (const each of listeners) expect(each()).toEqual(connected("set a", "set b", "expire b", "expired b", "del a"));
  });

  test.each(["shard", "coordinator"])("in a cross-shard transaction, if the %s's node fails", (role) => {
    const { scenario, cluster, open, listen } = startWith("EA", { shards: 2 });
    const { node } = cluster.hosts[0]!;
    const group = role === "shard" ? node!.shardOf(slotOfKey(latin1Bytes("a")))! : coordinatorOf(node!.map)!;
    const source = cluster.hosts.find((host) => host.node?.replicaOf(group)?.leads)!;
    const others = scenario.others(source);
    const listeners = others.map((host) => listen(host));
    for (const host of others) loseEvents(host, source);
    expect(open(others[0]!).ask("MULTI", "INCR a", "INCR b", "EXEC")).toBe("[1 1]");
    scenario.runFor(role === "shard" ? 100 : 0);
    kill(source);
    scenario.runFor(12_000);
    for (const each of listeners)
      expect({ ...each(), events: each().events.toSorted() }).toEqual(connected("incrby a", "incrby b"));
  });

  test("if only the first message with a large transaction's events has arrived", () => {
    const { scenario, leader, second, third, open, listen } = startWith("EAn");
    const listener = listen(third);
    const keys = times(200, (at) => `{k}${at}`.padEnd(1_000, "x"));
    const all = keys.flatMap((key) => ["new", "set", "expire"].map((name) => `${name} ${key}`));
    const { events } = third.node!.components.pubsub;
    const receive = events.receive.bind(events);
    let hasFirst = false;
    vi.spyOn(events, "receive").mockImplementation((from, message) => {
      if (!hasFirst || from !== leader.info.id) receive(from, message);
      hasFirst ||= "ranges" in message && message.ranges.some(({ runs }) => runs.length > 0);
    });
    open(second).ask("MULTI", ...keys.map((key) => `SET ${key} 1 EX 1000`), "EXEC");
    scenario.runFor(1_000);
    expect(listener().events.length).toSatisfy((count: number) => count > 0 && count < all.length);
    kill(leader);
    scenario.runFor(5_000);
    expect(listener()).toEqual(connected(...all));
  });
});

describe.each(["leader", "third"] as const)("a pause of the %s node", (role) => {
  const pauseFor = (pauseMs: number) => {
    const { scenario, second, open, listen, subscribe, ...hosts } = startWith("Ex");
    const [own, other, ordinary] = [listen(hosts[role]), listen(second), subscribe(hosts[role])];
    open(second).ask(...times(8, (at) => `SET k${at} 1 PX ${500 + at * 1_000}`));
    hosts[role].process?.pause();
    scenario.runFor(pauseMs);
    hosts[role].process?.resume();
    scenario.runFor(6_000);
    const all = connected(...times(8, (at) => `expired k${at}`));
    expect([other(), ordinary.isClosed]).toEqual([all, false]);
    return { own: own(), all };
  };

  test("for 8 s closes nobody, and loses nothing", () => {
    const { own, all } = pauseFor(8_000);
    expect(own).toEqual(all);
  });

  test("for 30 s closes only its own subscribers of events", () => {
    expect(pauseFor(30_000).own.isClosed).toBe(true);
  });
});

test("a node whose requests for lost events go unanswered closes its subscribers before any later event", () => {
  const { scenario, leader, third, open, listen } = startWith("EA");
  const [listener, client] = [listen(third), open(leader)];
  loseEvents(leader, third);
  const loss = loseEvents(third, leader);
  client.ask("SET lost 1");
  scenario.runFor(50);
  loss.mockRestore();
  client.ask("SET later 1");
  scenario.runFor(3_500);
  expect(listener()).toEqual(closed());
});

test("a cut-off node closes its subscribers", () => {
  const { scenario, leader, third, open, listen } = startWith("EA");
  const listener = listen(third);
  scenario.isolate(third);
  open(leader).ask("SET a 1");
  scenario.runFor(10_500);
  expect(listener()).toEqual(closed());
});

test("events that found a link full are resent, and leave room for messages", () => {
  const { scenario, leader, third, open, listen, subscribe } = startWith("EA");
  const [listener, ordinary] = [listen(third), subscribe(third)];
  const { links } = leader.node!.components as unknown as { links: PeerLinks };
  const full = vi.spyOn(links, "queuedBytes").mockReturnValue(5 * 1024 * 1024);
  open(leader).ask("SET a 1", "PUBLISH c m");
  scenario.runFor(1_000);
  expect([listener(), ordinary.replies]).toEqual([connected(), ["m"]]);
  full.mockRestore();
  scenario.runFor(1_000);
  expect(listener()).toEqual(connected("set a"));
});

test.each(["a", "b"])("a transaction on a and %s with too many events closes only subscribers of events", (key) => {
  const { scenario, third, leader, open, listen, subscribe } = startWith("E$", { shards: 2 });
  const [listener, ordinary] = [listen(third, "SUBSCRIBE __keyevent@0__:incrby"), subscribe(third)];
  const { add } = KeyEvents.prototype;
  const limit = vi.spyOn(KeyEvents.prototype, "add").mockImplementation(function (this: KeyEvents, event) {
    if (this.list.length > 0) this.dropped += 1;
    else add.call(this, event);
  });
  onTestFinished(() => limit.mockRestore());
  expect(open(leader).ask("MULTI", "SET a 1", `INCR ${key}`, "EXEC")).toMatch(/^\[OK \d\]$/);
  scenario.runFor(1_000);
  expect([listener(), ordinary.isClosed]).toEqual([closed(), false]);
});

test("a new leader that has recorded nothing, because it lacked the setting, closes the subscribers", () => {
  const { scenario, leader, second, third, open, listen } = startWith("");
  const { events } = second.node!.components.pubsub;
  const stale = vi.spyOn(events, "onMap").mockReturnValue();
  vi.spyOn(events.setting, "receive").mockReturnValue();
  const client = open(leader);
  client.ask("CONFIG SET notify-keyspace-events EA");
  scenario.runFor(4_000);
  const listener = listen(third);
  loseEvents(third, leader);
  client.ask("SET a 1");
  scenario.runFor(200);
  const [groups] = stale.mock.lastCall!;
  stale.mockRestore();
  second.process?.run(() => events.onMap(groups));
  scenario.transferLeader(second);
  scenario.runFor(1_000);
  expect(listener()).toEqual(closed());
});

describe("a CONFIG SET whose cluster map has not reached a node", () => {
  const TURN_ON = "CONFIG SET notify-keyspace-events EA";
  /** The node gets no map, and hears nothing from `deafTo`. */
  const keepStale = (host: SimHost, deafTo: SimHost) => {
    vi.spyOn(host.node!.components.map, "update").mockReturnValue();
    intercept(host, deafTo, undefined, (tag) => tag === MessageTag.eventSetting);
  };

  test("is followed by that leader, which learns the value from the replica that it needs for a quorum", () => {
    const { scenario, leader, second, third, open, listen } = startWith("");
    keepStale(leader, second);
    expect(open(second).ask(TURN_ON)).toBe("OK");
    const listeners = [leader, third].map((host) => listen(host));
    open(leader).ask("SET a 1");
    scenario.runFor(1_000);
    for (const each of listeners) expect(each()).toEqual(connected("set a"));
  });

  test("is followed by a node that was down, from its first link on", () => {
    const { scenario, second, third, open, listen } = startWith("");
    kill(third);
    expect(open(second).ask(TURN_ON)).toBe("OK");
    const listener = listen(second);
    const { map: own } = second.node!.components;
    const prototype = Object.getPrototypeOf(own) as typeof own;
    const { update } = prototype;
    const stale = vi.spyOn(prototype, "update").mockImplementation(function (this: typeof own, map) {
      if (this !== third.node?.components.map) update.call(this, map);
    });
    onTestFinished(() => stale.mockRestore());
    third.start();
    scenario.runFor(1_000);
    scenario.transferLeader(third);
    open(second).ask("SET a 1");
    scenario.runFor(500);
    expect(listener()).toEqual(connected("set a"));
  });

  test("is not acknowledged if a shard could commit with only such nodes", () => {
    const { scenario, cluster, open } = startWith("", { nodes: 5, copies: 3 });
    const replicas = cluster.hosts.filter(({ node }) => node?.replicaOf(scenario.group) !== undefined);
    const client = open(scenario.others(...replicas)[0]!);
    const stale = replicas.slice(1).map(({ node }) => vi.spyOn(node!.components.map, "update").mockReturnValue());
    expect(client.ask(TURN_ON)).toMatch(/INDETERMINATE the settings are stored/);
    stale[0]!.mockRestore();
    expect(client.ask(TURN_ON)).toBe("OK");
  });
});

test("changes of the setting under load close nobody", () => {
  const { scenario, second, third, open, listen } = startWith("");
  const [listener, client, writer] = [listen(third, "SUBSCRIBE __keyevent@0__:set"), open(second), open(third)];
  for (const setting of ["EA", "E$", "Ex", "KEA"]) {
    writer.send(...times(50, () => "LPUSH list 1"));
    client.ask(`CONFIG SET notify-keyspace-events ${setting}`, `SET ${setting} 1`);
    scenario.runFor(4_000);
  }
  expect(listener()).toEqual(connected("set EA", "set E$", "set KEA"));
});

test("the leaders' reports do not wake an idle node", () => {
  const { scenario, third } = startWith("");
  scenario.runFor(10_000);
  const { loop, peerEvents, pubsub } = third.node!.components;
  const reports = vi.spyOn(pubsub.events, "receive");
  const iterations = vi.spyOn(loop.iterations, "recordMs");
  const iterationsIn5s = (): number => {
    iterations.mockClear();
    scenario.runFor(5_000);
    return iterations.mock.calls.length;
  };
  const usual = iterationsIn5s();
  expect(reports.mock.calls.length).toBeGreaterThanOrEqual(10);
  const onMessage = peerEvents.onMessage.bind(peerEvents);
  vi.spyOn(peerEvents, "onMessage").mockImplementation((from, bytes) => {
    if (!isKeyEventTag(bytes[0]!)) onMessage(from, bytes);
  });
  expect(usual).toBeLessThan(iterationsIn5s() + 5);
});

describe("keymiss, which is in no log,", () => {
  const startWithMisses = () => {
    const run = startWith("KEAm");
    const subscriptions = ["SUBSCRIBE __keyevent@0__:keymiss", "SUBSCRIBE __keyevent@0__:set"];
    const listeners = subscriptions.map((subscription) => run.listen(run.third, subscription));
    const client = run.open(run.leader);
    client.ask("GET a");
    run.scenario.runFor(100);
    const loss = intercept(run.third, run.leader, undefined, (tag) => tag === MessageTag.readEvents);
    client.ask("GET lost");
    run.scenario.runFor(100);
    return { ...run, listeners, loss };
  };

  test.each(["a gap", "the end of its node"])("closes only its own subscribers after %s", (cause) => {
    const { scenario, leader, listeners, loss } = startWithMisses();
    if (cause === "a gap") loss.mockRestore();
    else kill(leader);
    scenario.runFor(5_000);
    expect(listeners.map((each) => each())).toEqual([closed("keymiss a"), connected()]);
  });

  test.each(["never returns", "returns after a restart"])("closes later subscribers if a cut-off node %s", (fate) => {
    const { scenario, second, third, open, listen } = startWith("EAm");
    const reader = open(third, true);
    reader.ask("READONLY");
    scenario.isolate(third);
    scenario.runFor(7_000);
    const listeners = ["keymiss", "set"].map((event) => listen(second, `SUBSCRIBE __keyevent@0__:${event}`));
    expect(reader.ask("GET lost")).not.toMatch(/error/);
    kill(third);
    if (fate !== "never returns") {
      scenario.cluster.network.heal();
      third.start();
    }
    scenario.runFor(11_000);
    expect(listeners.map((each) => each())).toEqual([closed(), connected()]);
  });
});

test("until the upgrade from level 9 is finished, nodes send what that release does, and its end closes nobody", () => {
  const { scenario, cluster, leader, second, third, open, listen } = startWith("EA", {
    newDirectoryLevels: LAST_RELEASE_DIRECTORY,
  });
  const spies = cluster.hosts.map(({ node }) => vi.spyOn(node!.components.pubsub.events, "receive"));
  const [listener, client] = [listen(third), open(second)];
  client.ask("SET a 1");
  scenario.runFor(5_000);
  for (const spy of spies) expect(spy).not.toHaveBeenCalled();
  leader.process?.run(() => expect(leader.node?.finishUpgrade([])).toBeUndefined());
  for (let at = 0; at < 50; at += 1) {
    client.ask(`SET k${at} 1`);
    scenario.runFor(at);
  }
  scenario.runFor(5_000);
  const loss = loseEvents(third, leader);
  client.ask("SET b 1");
  scenario.runFor(100);
  loss.mockRestore();
  scenario.runFor(1_000);
  expect(listener()).toEqual(connected("set a", ...times(50, (at) => `set k${at}`), "set b"));
});
