// Scripted scenarios for the cases that drawn runs rarely reach. The seed decides only latencies and elections.

import { assert } from "sherd/core/base";
import { ADMISSION_LIMITS } from "sherd/core/execution/admission";
import { Task } from "sherd/core/execution/indexing";
import { CLIENT_SESSION_LIMITS, RECORD_PUBLISH } from "sherd/core/execution/state-machine";
import { decodeMessage, MessageTag, type PeerMessage } from "sherd/core/replication/messages";
import { SLOW_FLUSH_MS } from "../bugs/index.ts";
import { type Argv, type Expected, Failure, matches, type Seen, showReply } from "../checkers/model/index.ts";
import { KIB, type Setup } from "../harness.ts";
import type { Sabotage, SimHost } from "../node/index.ts";
import type { Script } from "../run-options.ts";
import { Scenario } from "../testing/scenario.ts";
import { ClientConnection, encode, seenOf, slotOf } from "../workload/index.ts";
import { Violation, type World } from "../world/index.ts";

const PATIENCE = { msMax: 30_000 };
const SMALL_FRAMES = { segmentBytes: 64 * KIB, frameBytesMax: 56 * KIB };
const MISSED_WRITES = 40;
const SESSION_IDLE_MS = 10_000;
/** A shard's leader keeps the messages of scripts for a shorter time. */
const MESSAGES_LOST_MS = 15_000;
const INDEXING_DELAY_MS = 10;
const WRITES_BESIDE_SEARCH_MAX = 500;

class Client {
  readonly replies: Seen[] = [];
  isClosed = false;
  readonly #scenario: Scenario;
  readonly #connection: ClientConnection | undefined;

  constructor(scenario: Scenario, host: SimHost) {
    const { world } = scenario;
    this.#scenario = scenario;
    this.#connection = ClientConnection.open(world, world.random.stream("clients"), host, false, {
      onReply: (reply) => void this.replies.push(seenOf(reply)),
      onBroken() {},
      onDestroyed: () => {
        this.isClosed = true;
      },
    });
  }

  send(command: Argv): void {
    this.#connection?.send(encode(command));
  }

  ask(command: Argv): Seen {
    this.send(command);
    this.#scenario.waitUntil("a request gets a reply", () => this.replies.length > 0, PATIENCE);
    return this.replies.shift() as Seen;
  }

  expect(command: Argv, expected: Expected): this {
    const reply = this.ask(command);
    if (matches(expected, reply)) return this;
    throw new Violation("a scripted request gets its expected reply", `${command[0]} got ${showReply(reply)}`);
  }
}

/** Waits until the shard's preferred node leads it, so that the roles stay as they are. */
function start(world: World, setup: Setup): Scenario {
  const scenario = new Scenario(world, setup);
  scenario.waitUntil("the preferred node leads", () => scenario.leaders()[0] === scenario.hosts[0], PATIENCE);
  scenario.runFor(500);
  return scenario;
}

const followerOf = (scenario: Scenario): SimHost => scenario.others(scenario.leader())[0] as SimHost;

/** Needs `slowFlushes`. The crash makes the checkers read what the flush has written. */
export const expireFieldDuringFlush: Script = (world, { sabotage }) => {
  const scenario = start(world, { sabotage });
  const leader = scenario.leader();
  const client = new Client(scenario, leader).expect(["hset", "hash", "field", "value"], 1);
  let isFlushed = false;
  leader.process?.run(() =>
    leader.store?.flushToTables(() => {
      isFlushed = true;
    }),
  );
  scenario.runFor(SLOW_FLUSH_MS / 4);
  client.expect(["hexpire", "hash", "3600", "fields", "1", "field"], [1]);
  scenario.waitUntil("a flush ends", () => isFlushed);
  leader.process?.crash("process");
  leader.start();
  scenario.recovery.awaitService();
  scenario.checkReplicas();
};

/** A follower misses many WAL frames of writes to one key, and must catch up. It is restarted whenever it crashes. */
function catchUp(world: World, setup: Setup): void {
  const scenario = start(world, setup);
  const behind = followerOf(scenario);
  const client = new Client(scenario, scenario.leader());
  behind.process?.crash("process");
  for (let at = 0; at < MISSED_WRITES; at += 1) client.expect(["set", "key", String(at).padEnd(8 * KIB)], "OK");
  // This is the time for the others to flush, and to drop the entries that their WAL does not retain.
  scenario.runFor(3_000);
  behind.onEnded = () => world.after(100, () => behind.start());
  behind.start();
  const hasKey = (): boolean => behind.node?.replicaOf(scenario.group)?.keys === 1;
  scenario.waitUntil("replicas catch up", hasKey, PATIENCE);
  scenario.runFor(1_000);
  scenario.recovery.awaitService();
  scenario.checkReplicas();
}

export const catchUpFromLog: Script = (world, { sabotage }) =>
  catchUp(world, { sabotage, log: { ...SMALL_FRAMES, retainedBytesMax: 2048 * KIB } });

export const catchUpFromSnapshot: Script = (world, { sabotage }) =>
  catchUp(world, { sabotage, log: { ...SMALL_FRAMES, retainedBytesMax: 64 * KIB } });

/** The destination cannot tell whether the session's writes to the moved slot have run, so it must refuse them. */
export const moveSlotWithoutItsSession: Script = (world) => {
  const clientSessions = { ...CLIENT_SESSION_LIMITS, idleMs: SESSION_IDLE_MS };
  const scenario = start(world, { shards: 2, sizes: { clientSessions } });
  const host = scenario.leader();
  const client = new Client(scenario, host);
  const session = String(client.ask(["sherd.open", "b", "1"]));
  const once = (sequence: string, key: string): Argv => ["sherd.once", session, sequence, sequence, "incr", key];
  // A session of this age might have expired in the source.
  scenario.runFor(0.6 * SESSION_IDLE_MS);
  client.expect(once("2", "b"), 1);
  const slot = slotOf("a");
  const order = { kind: "range", range: { from: slot, to: slot }, to: scenario.group } as const;
  host.process?.run(() => host.node?.reshard({ order }, () => {}));
  scenario.waitUntil("the slot moves", () => host.node?.shardOf(slot) === scenario.group);
  client.expect(once("3", "a"), new Failure("SESSIONUNKNOWN")).expect(["get", "a"], null);
  client.expect(once("4", "b"), 2);
  scenario.checkReplicas();
};

/** All requests that a follower has forwarded arrive again, after it has acknowledged their replies. */
export const repeatForwardedWrites: Script = (world) => {
  const repeats: (() => void)[] = [];
  const sabotage: Sabotage = {
    links: (links, { process }) => ({
      ...links,
      send(to, bytes, ...options) {
        const copy = bytes.slice();
        if (decodeMessage(copy).tag === MessageTag.forward) repeats.push(() => process.run(() => links.send(to, copy)));
        links.send(to, bytes, ...options);
      },
    }),
  };
  const scenario = start(world, { sabotage });
  repeats.length = 0;
  const client = new Client(scenario, followerOf(scenario));
  for (const count of [1, 2, 3]) client.expect(["incr", "key"], count);
  for (const repeat of repeats) repeat();
  client.expect(["incr", "key"], 4);
  scenario.checkReplicas();
};

/** Indexing is so slow that each of its rounds leaves new marks. A search must still get its view. */
export const searchDuringWrites: Script = (world) => {
  const scenario = start(world, { sizes: { admission: { ...ADMISSION_LIMITS, sliceBytes: KIB } } });
  const { node, process } = scenario.leader();
  const [writer, searcher] = [new Client(scenario, scenario.leader()), new Client(scenario, scenario.leader())];
  writer.expect(["ft.create", "i", "schema", "t", "tag", "n", "numeric"], "OK").expect(["ft.search", "i", "*"], [0]);
  assert(node !== undefined, "the leader runs");
  const enqueue = node.admission.enqueue.bind(node.admission);
  node.admission.enqueue = (...args) =>
    args[0] instanceof Task
      ? world.after(INDEXING_DELAY_MS, () => process?.run(() => enqueue(...args)))
      : enqueue(...args);
  writer.expect(["hset", "found", "t", "b"], 1);
  searcher.send(["ft.search", "i", "@t:{b}", "nocontent"]);
  for (let count = 0; count < WRITES_BESIDE_SEARCH_MAX && searcher.replies.length === 0; count += 1)
    writer.ask(["hset", "other", "n", String(count)]);
  if (!matches([[1, "found"]], searcher.replies))
    throw new Violation("a scripted request gets its expected reply", `the search got ${showReply(searcher.replies)}`);
};

/** Starts a cluster in the mode `single`, in which a subscriber that misses a message must be closed. */
function withLostMessages(world: World, isLost: (message: PeerMessage) => boolean): Scenario {
  const sabotage: Sabotage = {
    links: (links) => ({
      ...links,
      send(to, bytes, ...options) {
        if (!isLost(decodeMessage(bytes))) links.send(to, bytes, ...options);
      },
    }),
  };
  return start(world, { sabotage, serverInfoOf: () => ({ respPortMode: "single" }) });
}

const subscribe = (scenario: Scenario): Client =>
  new Client(scenario, followerOf(scenario)).expect(["subscribe", "c"], ["subscribe", "c", 1]);

const awaitClose = (scenario: Scenario, subscriber: Client): void =>
  scenario.waitUntil("a subscriber that misses a message is closed", () => subscriber.isClosed, { msMax: 4_000 });

export const loseShardMessages: Script = (world) => {
  let isLosing = false;
  const scenario = withLostMessages(
    world,
    ({ tag }) => isLosing && (tag === MessageTag.shardPublished || tag === MessageTag.shardPositions),
  );
  const publish: Argv = ["eval", "redis.call('publish', 'c', 'm') return redis.call('incr', KEYS[1])", "1", "a"];
  const first = subscribe(scenario);
  const publisher = new Client(scenario, scenario.leader()).expect(publish, 1);
  scenario.waitUntil("a message arrives", () => first.replies.length === 1);
  isLosing = true;
  publisher.expect(publish, 2);
  scenario.runFor(MESSAGES_LOST_MS);
  awaitClose(scenario, first);
  const second = subscribe(scenario);
  isLosing = false;
  awaitClose(scenario, second);
};

/** Only the shard's leader can still log publish records. */
export const loseNodeMessages: Script = (world) => {
  const scenario = withLostMessages(world, (message) =>
    message.tag === MessageTag.forward
      ? message.forward.opcode === RECORD_PUBLISH.opcode
      : message.tag === MessageTag.nodePublished,
  );
  const subscriber = subscribe(scenario);
  new Client(scenario, scenario.leader()).expect(["publish", "c", "recorded"], 0);
  awaitClose(scenario, subscriber);
  new Client(scenario, followerOf(scenario)).expect(["publish", "c", "unrecorded"], new Failure("INDETERMINATE"));
};
