import { beforeEach, expect, test } from "vitest";
import { ByteReader, type NodeId, nodeId, ROW_VALUE_BYTES_MAX } from "../../base/index.ts";
import type { PeerLinks } from "../../env/index.ts";
import { decodeForwardReply, decodeMessage, MessageTag } from "../messages/index.ts";
import {
  REPLIES_HELD_BYTES_MAX,
  REPLIES_OVERTAKING_BYTES_MAX,
  REPLIES_QUEUE_BYTES_MAX,
  REPLIES_SMALL_QUEUE_BYTES_MAX,
  REPLY_LARGE_BYTES_MIN,
  ReplyFlowControl,
} from "./reply-flow-control.ts";

const [SLOW, OTHER] = ["a", "b"].map((digit) => nodeId(digit.repeat(40))) as [NodeId, NodeId];
const MIB = 1024 * 1024;
const bytes = new Uint8Array(ROW_VALUE_BYTES_MAX);

/** Links that keep what is sent until the test takes it. */
class Links {
  readonly queues: Map<NodeId, Uint8Array[]> = new Map();
  flushes = 0;

  send(to: NodeId, message: Uint8Array): void {
    this.queues.set(to, [...(this.queues.get(to) ?? []), message]);
  }

  queuedBytes(to: NodeId): number {
    return (this.queues.get(to) ?? []).reduce((sum, message) => sum + message.length, 0);
  }

  writeQueued(): void {
    this.flushes += 1;
  }

  /** Empties the link's queue, and returns the ids of the replies. A negative id means that the reply was too large. */
  take(to: NodeId): number[] {
    const queue = this.queues.get(to) ?? [];
    this.queues.delete(to);
    return queue.map((message) => {
      const decoded = decodeMessage(message);
      if (decoded.tag === MessageTag.replyDropped) return decoded.id;
      const { id, declinedReplyBytes } = decodeForwardReply(new ByteReader(message, 1));
      return declinedReplyBytes === undefined ? id : -id;
    });
  }
}

let links: Links;
let answers: ReplyFlowControl;
beforeEach(() => {
  links = new Links();
  answers = new ReplyFlowControl(links);
});

const answer = (to: NodeId, id: number, size: number, repeatable = true): void =>
  answers.send(to, { id, reply: { type: "bulk", bytes: bytes.subarray(0, size) } }, repeatable);

test("replies are sent at once if the link has capacity", () => {
  for (let id = 1; id <= 7; id += 1) answer(SLOW, id, MIB);
  expect(answers.heldBytes).toBe(0);
  expect(links.take(SLOW)).toEqual([1, 2, 3, 4, 5, 6, 7]);
  answers.pump();
  expect(links.flushes).toBe(0);
});

test("large replies queue in order, so that Raft messages are not delayed much", () => {
  for (let id = 1; id <= 20; id += 1) answer(SLOW, id, MIB);
  answer(OTHER, 22, MIB);
  expect(links.queuedBytes(SLOW)).toBeLessThanOrEqual(REPLIES_QUEUE_BYTES_MAX);
  expect(links.take(OTHER)).toEqual([22]);
  expect(drain()).toEqual(Array.from({ length: 20 }, (_, n) => n + 1));
  answer(SLOW, 30, 1);
  expect(links.take(SLOW)).toEqual([30]);
});

test("small replies do not queue behind large ones, but wait for capacity", () => {
  for (let id = 1; id <= 20; id += 1) answer(SLOW, id, MIB);
  answer(SLOW, 21, 1);
  expect(links.take(SLOW)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 21]);
  const small = REPLY_LARGE_BYTES_MIN / 2;
  const count = 2 * Math.ceil(REPLIES_SMALL_QUEUE_BYTES_MAX / small);
  for (let id = 101; id <= 100 + count; id += 1) answer(SLOW, id, small);
  expect(links.queuedBytes(SLOW)).toBeLessThanOrEqual(REPLIES_SMALL_QUEUE_BYTES_MAX);
  const arrived = drain();
  expect(arrived.filter((id) => id > 100)).toEqual(Array.from({ length: count }, (_, n) => 101 + n));
  expect(arrived.filter((id) => id < 100)).toEqual(Array.from({ length: 12 }, (_, n) => 9 + n));
});

test("a steady stream of small replies does not starve a large one", () => {
  const small = REPLY_LARGE_BYTES_MIN / 2;
  answer(SLOW, 1, ROW_VALUE_BYTES_MAX);
  answer(SLOW, 2, ROW_VALUE_BYTES_MAX);
  let passed = 0;
  for (let id = 100; !links.take(SLOW).includes(2); id += 1) {
    // The small replies never leave room for a large one.
    for (let n = 0; n < 4; n += 1) answer(SLOW, id, small);
    answers.pump();
    passed += 4 * small;
    expect(passed).toBeLessThan(2 * REPLIES_OVERTAKING_BYTES_MAX);
  }
  expect(passed).toBeGreaterThan(REPLIES_OVERTAKING_BYTES_MAX / 2);
});

/** Empties the slow link until no reply is held, and returns the ids in the order in which they were sent. */
function drain(): number[] {
  const arrived: number[] = [];
  for (let pass = 0; answers.heldBytes > 0; pass += 1) {
    expect(pass).toBeLessThan(100);
    arrived.push(...links.take(SLOW));
    answers.pump();
    expect(links.queuedBytes(SLOW)).toBeLessThanOrEqual(REPLIES_SMALL_QUEUE_BYTES_MAX);
  }
  return arrived.concat(links.take(SLOW));
}

test("a value of the maximum size is sent once the link's queue is empty", () => {
  answer(SLOW, 1, ROW_VALUE_BYTES_MAX);
  expect(answers.heldBytes).toBe(0);
  answer(SLOW, 2, ROW_VALUE_BYTES_MAX);
  answers.pump();
  expect(links.take(SLOW)).toEqual([1]);
  answers.pump();
  expect(links.take(SLOW)).toEqual([2]);
});

test("a read whose reply is too large to queue is told so in order; other replies are dropped and counted", () => {
  const held = Math.floor(REPLIES_HELD_BYTES_MAX / ROW_VALUE_BYTES_MAX) - 1;
  // The first one leaves at once.
  for (let id = 1; id <= 1 + held; id += 1) answer(SLOW, id, ROW_VALUE_BYTES_MAX);
  answer(SLOW, 50, ROW_VALUE_BYTES_MAX);
  answer(SLOW, 51, ROW_VALUE_BYTES_MAX, false);
  expect([answers.postponed, answers.dropped]).toEqual([1, 1]);
  expect(answers.heldBytes).toBeLessThanOrEqual(REPLIES_HELD_BYTES_MAX);
  expect(drain()).toEqual([...Array.from({ length: 1 + held }, (_, n) => n + 1), -50, 51]);
});

test("closing a link drops its queued replies", () => {
  for (let id = 1; id <= 5; id += 1) answer(SLOW, id, ROW_VALUE_BYTES_MAX);
  answers.onLinkDown(SLOW);
  expect(answers.heldBytes).toBe(0);
  links.take(SLOW);
  answer(SLOW, 99, MIB);
  expect(links.take(SLOW)).toEqual([99]);
});

test("a node is told of a dropped reply, behind the waiting ones", () => {
  let id = 0;
  while (answers.dropped === 0) answer(SLOW, ++id, ROW_VALUE_BYTES_MAX, false);
  while (answers.heldBytes > 0) {
    links.take(SLOW);
    answers.pump();
  }
  expect(decodeMessage(links.queues.get(SLOW)!.at(-1)!)).toEqual({ tag: MessageTag.replyDropped, id });
});

test("a backlog in other lanes holds no reply back", () => {
  let sent = 0;
  const links: Pick<PeerLinks, "send" | "queuedBytes" | "writeQueued"> = {
    queuedBytes: (_, lane) => (lane === undefined ? 2 ** 26 : 0),
    send: () => {
      sent += 1;
    },
    writeQueued: () => {},
  };
  new ReplyFlowControl(links).send("a".repeat(40) as NodeId, { id: 1, reply: undefined }, false);
  expect(sent).toBe(1);
});
