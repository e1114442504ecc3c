import { expect, test } from "vitest";
import { ASSEMBLED_BYTES_MAX, groupId, nodeId, REQUEST_MS_MAX, slot } from "../../base/index.ts";
import type { PeerLinks } from "../../env/index.ts";
import { decodeMessage, encodeForward, encodeMessagePart, MessageTag } from "../messages/index.ts";
import { LargeMessages } from "./large-messages.ts";

const PEER = nodeId("a".repeat(40));
const PART_BYTES = 10;

/** Both ends of a link whose queue empties only when the test says so. */
function connect() {
  const link = { queue: [] as Uint8Array[], nowMs: 0 };
  let number = 0;
  const links = {
    send: (_: unknown, bytes: Uint8Array) => void link.queue.push(bytes),
    queuedBytes: () => link.queue.reduce((sum, { length }) => sum + length, 0),
    writeQueued: () => {},
    isUp: () => true,
  } as unknown as PeerLinks;
  const env = { monotonicMs: () => link.nowMs, requestIteration: () => {} };
  const messages = new LargeMessages({
    env,
    links,
    numbers: { next: () => ++number },
    busyNodes: { meter: { add: () => {} } },
    largeRequests: { partBytes: PART_BYTES },
  });
  const parts = (): Uint8Array[] => {
    const all: Uint8Array[] = [];
    for (messages.pump(); link.queue.length > 0; messages.pump()) {
      expect(link.queue).toHaveLength(1);
      all.push(...link.queue.splice(0));
    }
    return all;
  };
  const receive = (all: readonly Uint8Array[]): Uint8Array[] =>
    all.map(decodeMessage).flatMap((one) => (one.tag === MessageTag.part && messages.receive(PEER, one.part)) || []);
  return { link, messages, parts, receive };
}

const filled = (byte: number): Uint8Array => new Uint8Array(3 * PART_BYTES + 1).fill(byte);

test("large messages arrive whole and in order, and the link's queue never holds more than a part", () => {
  const { messages, parts, receive } = connect();
  for (const byte of [1, 2]) messages.send(PEER, filled(byte));
  expect(receive(parts())).toEqual([filled(1), filled(2)]);
});

test("lost parts lose their messages, and never mix two", () => {
  const { messages, parts, receive } = connect();
  for (const byte of [1, 2, 3]) messages.send(PEER, filled(byte));
  expect(receive(parts().filter((_, at) => at < 2 || at >= 6))).toEqual([filled(3)]);
});

test("a message whose sender has fallen silent is dropped", () => {
  const { link, messages, parts, receive } = connect();
  messages.send(PEER, filled(1));
  const all = parts();
  receive(all.slice(0, 2));
  link.nowMs = REQUEST_MS_MAX + 1;
  messages.tick();
  expect(receive(all.slice(2))).toEqual([]);
});

test("the bytes of a part are fixed, and its bounds are checked", () => {
  const part = { id: 1, totalBytes: 3, offset: 1, bytes: Uint8Array.of(7, 8) };
  expect([...encodeMessagePart(part)]).toEqual([10, 1, 0, 0, 0, 0, 0, 0, 0, 3, 0, 0, 0, 1, 0, 0, 0, 7, 8]);
  const nested = { offset: 0, bytes: Uint8Array.of(MessageTag.part) };
  for (const change of [{ offset: 2 }, { totalBytes: ASSEMBLED_BYTES_MAX + 1 }, nested]) {
    expect(() => decodeMessage(encodeMessagePart({ ...part, ...change }))).toThrow(RangeError);
  }
});

test.each([65_534, 65_535, 65_536])("a forwarded command may have %i arguments", (count) => {
  const args = Array.from({ length: count }, () => Uint8Array.of(1));
  const message = decodeMessage(
    encodeForward({ id: 1, group: groupId(1), opcode: 1, slot: slot(1), sessionHeader: undefined, args }),
  );
  expect(message.tag === MessageTag.forward && message.forward.args.length).toBe(count);
});
