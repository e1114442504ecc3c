import { expect, test } from "vitest";
import { type NodeId, nodeId } from "../../core/base/index.ts";
import type { PeerQueries } from "../../core/node/index.ts";
import type { NodeInfo } from "../../core/replication/cluster/index.ts";
import { EventLog, type EventQuery, type LoggedEvent, parseEventCursor } from "../../core/service/event-log/index.ts";
import { EventCollector } from "./collector.ts";
import { CHECK_MS, EventCopier, HOLDERS_MAX, holdersOf } from "./copier.ts";
import { EventCopies, REMOVED_ORIGINS_MAX } from "./copies.ts";

const overTheWire = <T>(value: T): T => JSON.parse(JSON.stringify(value ?? null)) as T;
const idOf = (number: number): NodeId => nodeId(number.toString(16).padStart(12, "0").padEnd(40, "0"));

/** The processes of a cluster, whose files are maps. A process starts with only what it is given. */
class World {
  nodes = new Map<NodeId, NodeInfo>();
  readonly running = new Map<NodeId, { answer(query: unknown): unknown; copier?: EventCopier }>();
  nowMs = 1_000;
  messages = 0;

  start(number: number, name = `node-${number}`, saved: readonly LoggedEvent[] = []) {
    const id = idOf(number);
    this.nodes = new Map(this.nodes).set(id, { id, name, addresses: { host: "h" } } as NodeInfo);
    const now = (): number => this.nowMs;
    const log = new EventLog({ wallMs: now, monotonicMs: now, log: () => undefined }, saved, () => undefined);
    const files = new Map<string, readonly LoggedEvent[]>();
    const disk = { save: files.set.bind(files), loadInBackground: () => Promise.resolve() };
    const copies = new EventCopies(disk, (origin) => this.nodes.has(origin as NodeId));
    const members = { self: { id, name }, nodes: () => this.nodes };
    const collector = new EventCollector(members, this, log, copies);
    const copier = new EventCopier(members, this, log, copies);
    this.running.set(id, { copier, answer: (query) => collector.answer(query) ?? copier.answer(query) });
    const texts = async (query: Partial<EventQuery> = {}): Promise<string[]> =>
      (await collector.collect({ count: 2_000, ...query })).events.map(
        ({ node, text, count }) => `${node} ${text} ${count}`,
      );
    return { log, collector, files, texts, say: (text: string) => log.record({ kind: "users", text }) };
  }

  /** A node of 0.10.0 knows only the query for its own latest events. */
  startOld(number: number) {
    const node = this.start(number);
    const answer = (query: unknown) => {
      const { topic, count } = query as { topic: string; count: number };
      return topic === "events"
        ? node.log.latest(count).map((event) => ({ ...event, previous: undefined }))
        : undefined;
    };
    this.running.set(idOf(number), { answer });
    return node;
  }

  kill(number: number): void {
    this.running.delete(idOf(number));
  }

  remove(number: number): void {
    this.kill(number);
    this.nodes = new Map([...this.nodes].filter(([id]) => id !== idOf(number)));
  }

  readonly ask: PeerQueries["ask"] = (id, query, done) => {
    const peer = this.running.get(id);
    if (peer === undefined) return "down";
    this.messages += 1;
    const reply = overTheWire(peer.answer(overTheWire(query)));
    queueMicrotask(() => done(reply === null ? { failure: "unanswered" } : { reply }));
    return () => undefined;
  };

  /** The first message to a new process only makes it read its files, so this takes two rounds. */
  async settle(afterMs = 1): Promise<void> {
    this.nowMs += afterMs;
    for (let round = 0; round < 2; round += 1)
      for (const { copier } of this.running.values()) await copier?.send(this.nowMs);
  }
}

/** Returns a function that reads what is new through a node, oldest first. */
function follower(count = 2_000) {
  let cursor = "";
  return async ({ collector }: { readonly collector: EventCollector }): Promise<string[]> => {
    const reply = await collector.collect({ count, after: parseEventCursor(cursor) });
    cursor = JSON.stringify(reply.cursor);
    return reply.events.map((event) => `${event.followsGap ? "gap " : ""}${event.text} ${event.count}`).reverse();
  };
}

test("events outlive their node, a flood, a replacement of the same name, and all their first holders", async () => {
  const world = new World();
  const [first, second] = [world.start(1), world.start(2)];
  first.say("password");
  await world.settle();
  first.say("password");
  expect(await second.texts()).toEqual(["node-1 password 2"]);
  for (let at = 0; at < 1_100; at += 1) {
    first.log.record({ kind: "logins", text: `${at}` });
    first.log.record({ kind: "users", text: `${at}`, outcome: "refused" });
    if (at % 100 === 99) await world.settle();
  }
  expect([...second.files.values()].map(({ length }) => length)).toEqual([1, 1_000, 200]);
  world.remove(1);
  const replacement = world.start(3, "node-1");
  await world.settle();
  replacement.say("password");
  world.remove(2);
  const texts = await replacement.texts({ kind: "users" });
  expect(texts.filter((text) => text.includes("password"))).toEqual(["node-1 password 1", "node-1 password 2"]);
});

test("idle nodes send nothing but a rare check, and a holder that has lost its copies gets all again", async () => {
  const world = new World();
  const [first] = [world.start(1), world.start(2)];
  first.say("a");
  await world.settle();
  world.messages = 0;
  await world.settle(CHECK_MS / 2);
  expect(world.messages).toBe(0);
  const afterCheck = world.start(2);
  await world.settle(CHECK_MS);
  expect(afterCheck.files.size).toBe(1);
  const afterEvent = world.start(2);
  first.say("b");
  await world.settle();
  world.kill(1);
  expect(await afterEvent.texts()).toEqual(["node-1 b 1", "node-1 a 1"]);
});

test("only the latest removed nodes are kept", async () => {
  const world = new World();
  const keeper = world.start(1);
  for (let number = 2; number <= REMOVED_ORIGINS_MAX + 4; number += 1) {
    world.remove(number - 1 === 1 ? 0 : number - 1);
    world.start(number).say("x");
    await world.settle();
  }
  const texts = await keeper.texts();
  expect([texts.length, texts.at(-1)]).toEqual([REMOVED_ORIGINS_MAX + 1, "node-4 x 1"]);
  expect([...keeper.files.values()].filter(({ length }) => length === 0)).toHaveLength(2);
});

test("holders are on other machines, and in other zones, if there are any", () => {
  const places = ["a1", "a1", "a1", "a2", "a2", "a2", "a2", "b3"];
  const nodes = new Map(
    places.map((machine, at) => [idOf(at), { id: idOf(at), machine, zone: machine[0] } as NodeInfo]),
  );
  expect(holdersOf(idOf(0), nodes)).toEqual([7, 3, 4, 5].map(idOf));
  expect(holdersOf(idOf(7), nodes)).toHaveLength(HOLDERS_MAX);
});

test("a follower gets each repetition once, through any node, across a crash that loses events and sets the clock back", async () => {
  const world = new World();
  const [first, second, read] = [world.start(1), world.start(2), follower()];
  first.say("a");
  const saved = first.log.latest(9);
  await world.settle();
  expect(await read(first)).toEqual(["a 1"]);
  for (const text of ["a", "a", "b", "a"]) first.say(text);
  await world.settle();
  world.kill(1);
  expect(await read(second)).toEqual(["a 2", "b 1", "a 1"]);
  world.nowMs = 0;
  const restarted = world.start(1, "node-1", saved);
  restarted.say("c");
  expect([await read(second), await read(restarted)]).toEqual([["c 1"], []]);
  await world.settle(5_000);
  world.start(1).say("without files");
  expect(await read(second)).toEqual(["without files 1"]);
});

test("a follower is told of a gap, but not of what was dropped before it began", async () => {
  const node = new World().start(1);
  const read = follower(100);
  const flood = (kind: "users" | "flushdb" | "swapdb", count: number): void => {
    for (let at = 0; at < count; at += 1) node.log.record({ kind, text: `${kind}-${at}` });
  };
  const gapsAndCount = async (): Promise<unknown[]> => {
    const lines: string[] = [];
    for (let more = await read(node); more.length > 0; more = await read(node)) lines.push(...more);
    return [...lines.filter((line) => line.startsWith("gap")), lines.length];
  };
  flood("users", 300);
  flood("flushdb", 300);
  expect(await gapsAndCount()).toEqual([400]);
  flood("users", 200);
  expect(await gapsAndCount()).toEqual([200]);
  flood("users", 201);
  flood("swapdb", 202);
  expect(await gapsAndCount()).toEqual(["gap users-1 1", "gap swapdb-2 1", 400]);
});

test("a node of 0.10.0 is read and followed, and its events are copied once it is upgraded", async () => {
  const world = new World();
  const [old, upgraded, read] = [world.startOld(1), world.start(2), follower(1)];
  for (const text of ["a", "b"]) old.say(text);
  await world.settle();
  expect(await read(upgraded)).toEqual(["a 1", "b 1"]);
  old.say("b");
  expect(await read(upgraded)).toEqual(["b 1"]);
  upgraded.say("c");
  expect(upgraded.collector.answer({ topic: "events", count: 9 })).toEqual(upgraded.log.latest(9));
  const next = world.start(1, "node-1", old.log.latest(9).reverse());
  await world.settle(CHECK_MS);
  expect([await read(next), next.files.size]).toEqual([["c 1"], 1]);
  world.remove(1);
  expect((await upgraded.texts()).sort()).toEqual(["node-1 a 1", "node-1 b 2", "node-2 c 1"]);
});

test("a summary does not replace the login of the same millisecond", async () => {
  const world = new World();
  const node = world.start(1);
  const [login, firstAtMs] = [{ kind: "logins", text: "login" } as const, world.nowMs];
  node.log.record(login);
  world.nowMs += 3_600_000;
  node.log.record(login, undefined, { count: 9, firstAtMs });
  expect(await node.texts()).toEqual(["node-1 login 9", "node-1 login 1"]);
});
