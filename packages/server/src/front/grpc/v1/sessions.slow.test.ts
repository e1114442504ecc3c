import { status } from "@grpc/grpc-js";
import { afterEach, expect, test } from "vitest";
import { CLIENT_SESSION_WINDOW, groupId, hasMultiSlotFlag } from "../../../core/base/index.ts";
import { testSecrets } from "../../../core/execution/acl/testing/rules.ts";
import { errorReply, type Reply, slotOfKey } from "../../../core/execution/commands/index.ts";
import {
  CLIENT_SESSION_CLOSE,
  CLIENT_SESSION_OPEN,
  decodeSessionNumber,
  sessionIdOfBase,
} from "../../../core/execution/state-machine/index.ts";
import type { Request } from "../../../core/node/index.ts";
import { Connections } from "../../../core/service/connection/index.ts";
import { FakeClient, testServerInfo } from "../../../core/service/connection/testing/fake-client.ts";
import { FakeNode } from "../../../core/service/connection/testing/fake-node.ts";
import { startGrpc } from "../index.ts";
import { SherdClient } from "../testing/sherd-client.ts";

const HOST = "127.0.0.1";
const open: { close(): unknown }[] = [];
afterEach(async () => {
  for (const one of open.splice(0).reverse()) await one.close();
});

/** Replies to requests that open sessions. The test supplies the other replies. */
class World {
  readonly node = new FakeNode({ shards: 3 });
  readonly opened: Request[] = [];
  readonly closed: Request[] = [];
  readonly writes: Request[] = [];
  /** Indexed by shard. */
  openingAnswers: (Reply | undefined)[] = [];
  readonly replies: Reply[] = [];
  readonly connections = new Connections(this.node, { ...testServerInfo, secrets: testSecrets });
  client!: SherdClient;

  static async start(): Promise<World> {
    const world = new World();
    world.node.reply = (request) => world.#answer(request);
    const { access } = world.connections;
    const front = await startGrpc(world.node, { host: HOST, port: 0, defaultDeadlineMs: 1_000, access });
    world.client = new SherdClient(`${HOST}:${front.port}`);
    open.push(front, world.client);
    return world;
  }

  async session(): Promise<Buffer> {
    return (await this.client.call<{ session: Buffer }>("OpenSession", {})).session;
  }

  #answer(request: Request): Reply | undefined {
    if (request.spec === CLIENT_SESSION_OPEN) {
      const shard = request.shard as number;
      this.opened.push(request);
      return this.openingAnswers[shard] ?? { type: "integer", value: 100 + shard };
    }
    if (request.spec === CLIENT_SESSION_CLOSE) {
      this.closed.push(request);
      return { type: "simple", text: "OK" };
    }
    this.writes.push(request);
    return this.replies.shift();
  }
}

/** These keys are in shards 1, 2 and 3. */
const [FIRST, SECOND, THIRD] = ["b", "c", "a"].map((name) => Buffer.from(name)) as [Buffer, Buffer, Buffer];

test("a write is retried with the same sequence number while its outcome is unknown", async () => {
  const world = await World.start();
  expect([FIRST, SECOND, THIRD].map((key) => world.node.shardOf(slotOfKey(key)))).toEqual([1, 2, 3]);
  const session = await world.session();
  const base = decodeSessionNumber(world.opened[0]?.args[0] as Uint8Array);
  expect(world.opened.map(({ slot }) => world.node.shardOf(slot))).toEqual([1, 2, 3]);

  world.replies.push(errorReply("INDETERMINATE", "the leader was lost"), errorReply("CLUSTERDOWN", "no leader"));
  const once = { session, number: 5, done_below: 3 };
  expect(await world.client.call("Increment", { key: SECOND, by: 2, once })).toEqual({ value: "2" });
  const sessionHeader = { session: 102, sequence: base + 5, ackedBelow: base + 3, isFromClient: true };
  expect(world.writes.map((write) => write.sessionHeader)).toEqual([sessionHeader, sessionHeader, sessionHeader]);

  const operations = [{ put: { key: FIRST, once: { ...once, number: 6 } } }, { get: { key: FIRST } }];
  await world.client.call("Batch", { operations });
  expect(world.writes.slice(3).map((write) => write.sessionHeader)).toEqual([
    { session: 101, sequence: base + 6, ackedBelow: base + 3, isFromClient: true },
    undefined,
  ]);

  await world.client.call("CloseSession", { session });
  expect(world.closed.map(({ args }) => args.map(decodeSessionNumber))).toEqual(
    [101, 102, 103].map((id) => [id, base]),
  );
});

test("a user who loses write permission is told that the earlier attempt may have taken effect", async () => {
  const world = await World.start();
  const admin = new FakeClient(world.connections);
  const once = { session: await world.session(), number: 1, done_below: 1 };
  world.node.reply = () => {
    admin.ask("ACL", "SETUSER", "default", "-incrby");
    return errorReply("INDETERMINATE", "the leader was lost");
  };
  await expect(world.client.call("Increment", { key: FIRST, by: 1, once })).rejects.toMatchObject({
    code: status.UNKNOWN,
    details: "INDETERMINATE the leader was lost",
  });
  await expect(world.client.call("Increment", { key: FIRST, by: 1 })).rejects.toMatchObject({
    code: status.PERMISSION_DENIED,
  });
});

test("a sequence number that is reused for another kind of write gives an error", async () => {
  const world = await World.start();
  const once = { session: await world.session(), number: 1, done_below: 1 };
  world.replies.push({ type: "nil" }, { type: "nil" }, { type: "integer", value: 7 });
  for (const [name, message] of [
    ["Increment", { key: FIRST }],
    ["Delete", { key: FIRST }],
    ["Put", { key: FIRST }],
  ] as const) {
    await expect(world.client.call(name, { ...message, once })).rejects.toMatchObject({
      code: status.FAILED_PRECONDITION,
      details: expect.stringContaining("reply of another command"),
    });
  }
});

test("an attempt with an unknown outcome stays unknown if the session has since expired", async () => {
  const world = await World.start();
  const once = { session: await world.session(), number: 1, done_below: 1 };
  const gone = errorReply("SESSIONUNKNOWN", "session 102 is not open here");
  world.replies.push(gone, errorReply("INDETERMINATE", "the leader was lost"), gone);
  const write = () => world.client.call("Increment", { key: SECOND, by: 1, once });
  await expect(write()).rejects.toMatchObject({ code: status.FAILED_PRECONDITION });
  await expect(write()).rejects.toMatchObject({ code: status.UNKNOWN });
});

test.each(["SESSIONFULL", "MISCONF"])("an unknown outcome stays unknown if the retry gets %s", async (kind) => {
  const world = await World.start();
  const once = { session: await world.session(), number: 1, done_below: 1 };
  const full = errorReply(kind, "there is no room");
  world.replies.push(full, errorReply("INDETERMINATE", "the leader was lost"), full);
  const write = () => world.client.call("Increment", { key: SECOND, by: 1, once });
  await expect(write()).rejects.toMatchObject({ code: status.RESOURCE_EXHAUSTED });
  await expect(write()).rejects.toMatchObject({ code: status.UNKNOWN });
});

test("a retry whose original reply is no longer stored gets a status that ends the retries", async () => {
  const world = await World.start();
  const increment = { key: SECOND, by: 1, once: { session: await world.session(), number: 1, done_below: 1 } };
  const gone = errorReply("SESSIONACKED", "the command took effect; its reply was too large to be kept");
  world.replies.push(gone, gone);
  await expect(world.client.call("Increment", increment)).rejects.toMatchObject({ code: status.FAILED_PRECONDITION });
  expect(await world.client.call("Batch", { operations: [{ increment }] })).toMatchObject({
    results: [{ error: { code: status.FAILED_PRECONDITION, reason: "SESSIONACKED" } }],
  });
  expect(world.writes).toHaveLength(2);
});

test("a token with more shards than any cluster has is rejected", async () => {
  const world = await World.start();
  const session = Buffer.concat([await world.session(), Buffer.alloc(12 * 40_000, 1)]);
  await expect(world.client.call("CloseSession", { session })).rejects.toMatchObject({ code: status.INVALID_ARGUMENT });
});

test("a numbered write has an unknown outcome at its deadline, even without a leader, because the last leader may have it", async () => {
  const world = await World.start();
  const once = { session: await world.session(), number: 1, done_below: 1 };
  world.replies.push(...Array.from({ length: 100 }, () => errorReply("CLUSTERDOWN", "The shard has no leader")));
  const write = { key: SECOND, by: 1 };
  const deadline = Date.now() + 30_000;
  await expect(world.client.call("Increment", { ...write, once })).rejects.toMatchObject({ code: status.UNKNOWN });
  await expect(world.client.call("Increment", write)).rejects.toMatchObject({ code: status.UNAVAILABLE });
  world.replies.length = 0;
  expect(await world.client.call("Increment", { ...write, once }, { deadline })).toEqual({ value: "1" });
});

test("an unreachable shard is skipped; if a shard refuses the session, it is closed on all shards", async () => {
  const world = await World.start();
  world.openingAnswers[2] = errorReply("CLUSTERDOWN", "The shard has no leader");
  const once = { session: await world.session(), number: 1, done_below: 1 };
  expect(await world.client.call("Delete", { key: FIRST, once })).toEqual({ deleted: false });
  await expect(world.client.call("Delete", { key: SECOND, once })).rejects.toMatchObject({
    code: status.FAILED_PRECONDITION,
    details: expect.stringMatching(/^SESSIONUNKNOWN shard 2 could not be reached/),
  });

  world.openingAnswers[2] = errorReply("SESSIONLIMIT", "the shard has 50000 sessions");
  await expect(world.session()).rejects.toMatchObject({ code: status.RESOURCE_EXHAUSTED });
  expect(world.closed.map(({ slot }) => world.node.shardOf(slot))).toEqual([1, 3]);

  world.openingAnswers = [1, 2, 3, 4].map(() => errorReply("CLUSTERDOWN", "The shard has no leader"));
  await expect(world.session()).rejects.toMatchObject({ code: status.UNAVAILABLE });
});

test("a session works on a shard that gets slots, whether it was opened before or during the move", async () => {
  const world = await World.start();
  const { node } = world;
  const before = await world.session();
  const target = [{ from: 3_000, to: 3_999, group: groupId(4) }];
  node.map = { ...node.map, reshard: { target, bytesPerSecond: 1, slots: 0 } };
  const during = await world.session();
  node.shardOf = () => groupId(4);
  node.ownerChanges = 1;
  for (const session of [before, during]) {
    await world.client.call("Delete", { key: FIRST, once: { session, number: 1, done_below: 1 } });
  }
  expect(world.opened.map(({ shard }) => shard)).toEqual([1, 2, 3, 1, 2, 3, 4]);
  const bases = [0, 3].map((at) => decodeSessionNumber(world.opened[at]!.args[0]!));
  expect(world.writes.map(({ sessionHeader }) => sessionHeader?.session)).toEqual(bases.map(sessionIdOfBase));
});

test("during a move, a write names its session so that a new owner finds it, also before this node knows that owner", async () => {
  const world = await World.start();
  const target = [{ from: 3_000, to: 3_999, group: groupId(4) }];
  world.node.map = { ...world.node.map, reshard: { target, bytesPerSecond: 1, slots: 0 } };
  await world.client.call("Delete", { key: FIRST, once: { session: await world.session(), number: 1, done_below: 1 } });
  expect(world.opened.map(({ slot }) => hasMultiSlotFlag(slot))).toEqual([true, true, true, true]);
  expect(world.writes[0]?.sessionHeader?.session).toBe(sessionIdOfBase(decodeSessionNumber(world.opened[0]!.args[0]!)));
});

test("invalid session tokens and sequence numbers are rejected", async () => {
  const world = await World.start();
  const session = await world.session();
  const good = { session, number: 1, done_below: 1 };
  const wrong = [
    { ...good, session: Buffer.alloc(0) },
    { ...good, session: session.subarray(1) },
    { ...good, session: Buffer.alloc(session.length, 0xff) },
    { ...good, number: 0 },
    { ...good, done_below: 0 },
    { ...good, done_below: 2 },
    { ...good, number: CLIENT_SESSION_WINDOW + 1 },
    { ...good, number: "18446744073709551615", done_below: "18446744073709551615" },
  ];
  for (const once of wrong) {
    await expect(world.client.call("Delete", { key: FIRST, once })).rejects.toMatchObject({
      code: status.INVALID_ARGUMENT,
    });
  }
  expect(world.writes).toEqual([]);
  await world.client.call("Delete", { key: FIRST, once: { ...good, number: CLIENT_SESSION_WINDOW } });
});
