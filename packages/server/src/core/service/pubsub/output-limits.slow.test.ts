import { beforeEach, expect, test } from "vitest";
import { utf8Bytes } from "../../base/index.ts";
import { Connections } from "../connection/connections.ts";
import { FakeClient, testServerInfo } from "../connection/testing/fake-client.ts";
import { FakeNode } from "../connection/testing/fake-node.ts";
import {
  SUBSCRIBER_UNREAD_BYTES_MAX,
  SUBSCRIBER_UNREAD_BYTES_SOFT,
  SUBSCRIBER_UNREAD_SOFT_MS,
  SUBSCRIBERS_UNREAD_BYTES_MAX,
} from "./output-limits.ts";

let node: FakeNode;
let connections: Connections;
beforeEach(() => {
  node = new FakeNode();
  connections = new Connections(node, testServerInfo);
});

const subscriber = (channel: string): FakeClient => {
  const it = new FakeClient(connections);
  it.send("SUBSCRIBE", channel);
  it.take();
  return it;
};

const MIB = 1024 * 1024;
const message = new Uint8Array(MIB);
const publish = (channel: string): number => {
  const count = connections.pubsub.publish(false, utf8Bytes(channel), message);
  node.iterate();
  return count;
};
/** A subscriber that does not read. */
const slow = (channel: string): FakeClient => {
  const it = subscriber(channel);
  it.write = (bytes) => {
    it.pendingBytes += bytes.length;
    return false;
  };
  return it;
};

test("a subscriber that does not read is closed above the hard limit, without affecting other clients", () => {
  const [lazy, other] = [slow("c"), subscriber("c")];
  let sent = 0;
  while (!lazy.destroyed) {
    publish("c");
    sent += 1;
    expect(sent).toBeLessThan(100);
  }
  expect(sent).toBe(SUBSCRIBER_UNREAD_BYTES_MAX / MIB);
  expect(other.take()).toHaveLength(sent);
  expect(publish("c")).toBe(1);
  expect(connections.size).toBe(1);
  expect(connections.pubsub.unread.bytes).toBe(0);
  expect(node.warnings).toMatchObject([
    { key: "slow subscriber", client: lazy.connection.publicId, closedSinceStart: 1 },
  ]);
});

test("a subscriber that does not read is closed when it is above the soft limit for long, not when it catches up in time", () => {
  const [lazy, late] = [slow("c"), slow("c")];
  for (let n = 0; n <= SUBSCRIBER_UNREAD_BYTES_SOFT / MIB; n += 1) publish("c");
  node.tick(1_000);
  while (late.connection.unsentBytes > 0) {
    late.catchUp();
    node.iterate();
  }
  late.pendingBytes = MIB;
  publish("c");
  node.tick(SUBSCRIBER_UNREAD_SOFT_MS - 1);
  expect([lazy.destroyed, late.destroyed]).toEqual([false, false]);
  node.tick(SUBSCRIBER_UNREAD_SOFT_MS + 1_000);
  expect([lazy.destroyed, late.destroyed]).toEqual([true, false]);
  expect(connections.pubsub.unread.bytes).toBe(late.pendingBytes);
  late.catchUp();
  node.tick(SUBSCRIBER_UNREAD_SOFT_MS + 2_000);
  expect(connections.pubsub.unread.bytes).toBe(0);
});

test("above the total limit, the subscriber with the most unread output is closed", () => {
  const each = SUBSCRIBER_UNREAD_BYTES_MAX / 2;
  const many = Array.from({ length: SUBSCRIBERS_UNREAD_BYTES_MAX / each - 1 }, (_, n) => slow(`c${n}`));
  const most = slow("most");
  for (let n = 0; n < 4; n += 1) publish("most");
  while (publish("most") === 1) for (let n = 0; n < many.length && !most.destroyed; n += 1) publish(`c${n}`);
  expect(many.some((it) => it.destroyed)).toBe(false);
  expect(node.warnings).toMatchObject([{ why: expect.stringContaining("of all subscribers") }]);
  expect(connections.pubsub.unread.bytes).toBeLessThanOrEqual(SUBSCRIBERS_UNREAD_BYTES_MAX);
});

test("a large message is not copied for each slow subscriber", () => {
  const [one, two] = [slow("c"), slow("c")];
  const given: Uint8Array[] = [];
  for (const it of [one, two]) {
    it.write = (bytes) => {
      if (bytes.length >= MIB) given.push(bytes);
      return false;
    };
  }
  publish("c");
  expect(given).toHaveLength(2);
  expect(given[0]?.buffer).toBe(given[1]?.buffer);
});

test("a message that waits for many full sockets counts once, and the sockets get only a window of it", () => {
  const crowd = Array.from({ length: 1_000 }, () => slow("c"));
  for (let n = 0; n < 4; n += 1) publish("c");
  while (connections.pubsub.backlog.bytes > 0) node.iterate();
  // This is less than the time after which a client that reads nothing may be closed.
  node.tick(1_000);
  expect(crowd.filter((it) => it.destroyed)).toEqual([]);
  expect(connections.pubsub.unread.retainedBytes).toBeLessThan(5 * MIB);
  expect(crowd.reduce((sum, it) => sum + it.pendingBytes, 0)).toBeLessThan(SUBSCRIBERS_UNREAD_BYTES_MAX);
  for (const it of crowd) it.connection.kill();
  expect(connections.pubsub.unread.bytes).toBe(0);
});

test.each(["onEnd", "revokeAccess"] as const)(
  "after %s, a connection closes when its socket has had all messages",
  (end) => {
    const it = subscriber("c");
    it.slow = true;
    for (let n = 0; n < 6; n += 1) publish("c");
    it.connection[end]();
    node.iterate();
    expect(it.closed).toBe(false);
    it.slow = false;
    it.catchUp();
    node.iterate();
    expect([it.take().length, it.closed]).toEqual([6, true]);
  },
);
