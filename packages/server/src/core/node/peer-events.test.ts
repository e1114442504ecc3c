import { beforeEach, expect, test } from "vitest";
import { groupId, nodeId, replicaId, slot, utf8Bytes } from "../base/index.ts";
import {
  encodeForward,
  encodeForwardReply,
  encodeMapMessage,
  encodeRaft,
  encodeTransferMessage,
} from "../replication/messages/index.ts";
import { PeerEvents, type PeerEventsDependencies } from "./peer-events.ts";

const PEER = nodeId("a".repeat(40));
const GROUP = groupId(3);

let taken: unknown[];
let warned: number;
let fails: Error | undefined;
let isUp: boolean;
let messages: PeerEvents;

beforeEach(() => {
  taken = [];
  warned = 0;
  fails = undefined;
  isUp = true;
  const take = (...what: unknown[]): void => {
    if (fails !== undefined) throw fails;
    taken.push(what);
  };
  const replica = {
    group: GROUP,
    id: replicaId(7),
    stopped: undefined,
    lastMessages: new Map(),
    transfers: { receive: take },
  };
  const deps = {
    env: { requestIteration: () => {}, monotonicMs: () => 0 },
    warnings: { log: () => (warned += 1) },
    links: { isUp: () => isUp },
    pubsub: { events: { setting: { tell: take } } },
    raft: { step: take },
    backlogLimit: { admits: () => true },
    elections: { onPeerMessage: () => {}, onRaftMessage: () => true },
    stoppedReplicas: { ignores: () => false },
    networkMonitor: { countBytes: () => {} },
    recovery: { intercepts: () => false },
    routing: { onForward: take, onReply: take },
    map: { receive: take, sendTo: take },
    broadcast: { receive: (published: unknown) => taken.push(published) },
    peerClients: { reply: take },
    replicas: new Map([[GROUP, replica]]),
  } as unknown as PeerEventsDependencies;
  messages = new PeerEvents(deps);
});

const forward = encodeForward({ id: 1, group: GROUP, opcode: 9, slot: slot(1), sessionHeader: undefined, args: [] });

test.each<[string, Uint8Array]>([
  ["an empty one", new Uint8Array(0)],
  ["one of an unknown kind", new Uint8Array([99])],
  ["one that ends too early", forward.subarray(0, forward.length - 1)],
  ["a pub/sub message for an unknown kind of channel", new Uint8Array([8, 2, 0, 0, 0, 0])],
  ["a map that is not JSON", encodeMapMessage(utf8Bytes("{"))],
  ["a map that is nothing", encodeMapMessage(utf8Bytes("null"))],
  ["a map without nodes", encodeMapMessage(utf8Bytes(JSON.stringify({ format: 1, clusterId: "a".repeat(40) })))],
])("a malformed message is dropped and logged: %s", (_, message) => {
  messages.onMessage(PEER, message);
  expect(taken).toEqual([]);
  expect(warned).toBe(1);
});

test("an exception while a message is handled is not mistaken for a malformed message", () => {
  fails = new RangeError("Array buffer allocation failed");
  expect(() => messages.onMessage(PEER, forward)).toThrow(fails);
  expect(warned).toBe(0);
});

test("a peer whose link is not up yet is told the setting of keyspace events before Raft can respond to it", () => {
  isUp = false;
  messages.onMessage(PEER, encodeRaft(GROUP, new Uint8Array([6])));
  expect(taken).toEqual([[PEER], [GROUP, new Uint8Array([6])]]);
});

test("messages for an unknown group or for an earlier replica are dropped silently", () => {
  messages.onMessage(PEER, encodeRaft(groupId(4), new Uint8Array(1)));
  messages.onMessage(PEER, encodeTransferMessage(GROUP, replicaId(1), replicaId(6), new Uint8Array(1)));
  expect([taken, warned]).toEqual([[], 0]);
  messages.onMessage(PEER, encodeTransferMessage(GROUP, replicaId(1), replicaId(7), new Uint8Array([5])));
  messages.onMessage(PEER, encodeRaft(GROUP, new Uint8Array([6])));
  messages.onMessage(PEER, encodeForwardReply({ id: 8, reply: undefined }));
  expect(taken).toEqual([
    [1, new Uint8Array([5])],
    [3, new Uint8Array([6])],
    [PEER, { id: 8, reply: undefined }],
  ]);
});

test("the unnumbered pub/sub messages of a 0.10.0 node are delivered, and counted if it asks", () => {
  const body = [1, 4, 0, 0, 0, ...utf8Bytes("newshello")];
  const published = { sharded: true, channel: utf8Bytes("news"), message: utf8Bytes("hello") };
  messages.onMessage(PEER, new Uint8Array([8, ...body]));
  messages.onMessage(PEER, new Uint8Array([96, 7, 0, 0, 0, 0, 0, 0, 0, ...body]));
  expect([taken, warned]).toEqual([[published, published, [PEER, 7, 2]], 0]);
});
