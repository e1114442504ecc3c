import fc from "fast-check";
import { expect, test } from "vitest";
import {
  ByteReader,
  CHANNEL_BYTES_MAX,
  groupId,
  index,
  nodeId,
  replicaId,
  ShortInput,
  slot,
  term,
  utf8Bytes,
} from "../../base/index.ts";
import { type Reply, ScriptCalls, scriptCallsOf } from "../../execution/commands/index.ts";
import {
  decodeForward,
  decodeForwardReply,
  decodeHints,
  decodeMessage,
  encodeForward,
  encodeForwardReply,
  encodeHints,
  encodePublished,
  type Forward,
  type ForwardReply,
  type Hints,
  type Published,
} from "./index.ts";
import { MessageTag } from "./tags.ts";

/** Decodes a message as a link would, and then reuses the buffer. */
function received<T>(message: Uint8Array, decode: (input: ByteReader) => T): T {
  const buffer = message.slice();
  const input = new ByteReader(buffer);
  input.u8();
  const decoded = decode(input);
  buffer.fill(0xcc);
  return decoded;
}

const bulk = (text: string): Reply => ({ type: "bulk", bytes: utf8Bytes(text) });

test.each<[string, Reply]>([
  ["a value", bulk("value")],
  ["several values", { type: "array", items: [bulk("a"), { type: "nil" }, bulk("b")] }],
  ["an error", { type: "error", kind: "ERR", text: "no" }],
])("%s of a reply is a copy, because it may wait for earlier replies after the link's buffer is reused", (_, reply) => {
  expect(received(encodeForwardReply({ id: 7, reply }), decodeForwardReply)).toEqual({ id: 7, reply, late: false });
});

test("a reply says whether the command was not executed, executed, or executed late", () => {
  const answers: ForwardReply[] = [
    { id: 1, reply: undefined },
    { id: 2, reply: { type: "integer", value: -1 }, late: false },
    { id: 3, reply: { type: "nil" }, late: true },
    { id: 4, reply: undefined, declinedReplyBytes: 8_388_640 },
  ];
  for (const answer of answers) expect(received(encodeForwardReply(answer), decodeForwardReply)).toEqual(answer);
});

test("a reply carries the fence of a standby", () => {
  const sent = { id: 1, reply: { type: "nil" }, late: false, standbyFence: 9 } as const;
  expect(received(encodeForwardReply(sent), decodeForwardReply)).toEqual(sent);
});

test("a reply of an unknown kind is rejected", () => {
  const message = encodeForwardReply({ id: 1, reply: { type: "nil" } });
  message[9] = 7;
  expect(() => received(message, decodeForwardReply)).toThrow(RangeError);
});

test.each([
  undefined,
  ...[false, true].map((isFromClient) => ({ session: 2 ** 40, sequence: 3, ackedBelow: 2 ** 50, isFromClient })),
])("a forwarded command arrives as it was sent, and its arguments are copies (session %o)", (sessionHeader) => {
  const forward: Forward = {
    id: 2 ** 33,
    group: groupId(3),
    opcode: 0x1234,
    slot: slot(16383),
    sessionHeader,
    args: [utf8Bytes("k"), new Uint8Array(0), new Uint8Array([0, 255])],
  };
  expect(received(encodeForward(forward), decodeForward)).toEqual(forward);
});

test("a forwarded read identifies its client in 32 bits", () => {
  const read: Forward = {
    id: 1,
    group: groupId(3),
    opcode: 1,
    slot: slot(2),
    sessionHeader: undefined,
    client: 7,
    args: [],
  };
  expect(received(encodeForward(read), decodeForward)).toEqual(read);
  expect(received(encodeForward({ ...read, client: 2 ** 32 + 7 }), decodeForward)).toEqual(read);
});

const asHex = (bytes: Uint8Array): string => `${Buffer.from(bytes).toString("hex")}\n`;

test("hints match their golden bytes, and hints without a clock or last index are decoded", async () => {
  const group = { group: groupId(3), term: term(7), leader: replicaId(2), minMatchIndex: index(99), keys: 12 };
  const groups = [{ ...group, last: undefined }];
  const hints: Hints = { mapVersion: 5, isIneligible: true, groups, wallMs: 1_790_000_000_123 };
  await expect(asHex(encodeHints(hints))).toMatchFileSnapshot("golden/hints.hex");
  expect(received(encodeHints(hints), decodeHints)).toEqual(hints);
  const two = [index(101), index(2 ** 40)].map((last) => ({ ...group, last }));
  const whole: Hints = { ...hints, groups: two };
  await expect(asHex(encodeHints(whole))).toMatchFileSnapshot("golden/hints-with-last.hex");
  expect(received(encodeHints(whole), decodeHints)).toEqual(whole);
  const levels = { newest: 2, directoryLevel: 2, minPeerLevel: 1, inForce: 1, deadNodes: [nodeId("ab".repeat(20))] };
  const leveled: Hints = { ...whole, voteOnlyGroups: [], levels };
  await expect(asHex(encodeHints(leveled))).toMatchFileSnapshot("golden/hints-with-levels.hex");
  expect(received(encodeHints(leveled), decodeHints)).toEqual(leveled);
  const databases = [{ database: 3, keys: 5, expiring: 2 }];
  const counted: Hints = { ...leveled, groups: two.map((hint, at) => ({ ...hint, databases: databases.slice(at) })) };
  await expect(asHex(encodeHints(counted))).toMatchFileSnapshot("golden/hints-with-databases.hex");
  expect(received(encodeHints(counted), decodeHints)).toEqual(counted);
  expect(encodeHints(counted).subarray(0, encodeHints(leveled).length)).toEqual(encodeHints(leveled));
  const seeded: Hints = { ...leveled, groups: [], hashSeeds: [1, 2] };
  const behind: Hints = { ...seeded, clockOffsetMs: -0x1234 };
  expect([...encodeHints(behind)]).toEqual([...encodeHints(seeded), 0, 1, 0x34, 0x12, 0, 0, 0, 0, 0, 0]);
  expect(received(encodeHints(behind), decodeHints)).toEqual(behind);
  const indexStates = new Map([[groupId(3), "building" as const]]);
  const indexed = { ...behind, indexStates };
  expect([...encodeHints(indexed)]).toEqual([...encodeHints(behind), 1, 0, 0, 0, 3, 0, 0, 0, 1]);
  expect(received(encodeHints(indexed), decodeHints)).toEqual(indexed);
  expect(received(encodeHints({ ...seeded, indexStates }), decodeHints)).toEqual({ ...indexed, clockOffsetMs: 0 });
  // A laggard is among the vote-only groups for older versions, which do not read the last field.
  const lagging = { ...indexed, voteOnlyGroups: [groupId(4)], applyLagsMs: new Map([[groupId(5), 258]]) };
  const asVoteOnly = encodeHints({ ...indexed, voteOnlyGroups: [groupId(4), groupId(5)] });
  expect([...encodeHints(lagging)]).toEqual([...asVoteOnly, 1, 0, 0, 0, 5, 0, 0, 0, 2, 1, 0, 0, 0, 0, 0, 0]);
  expect(received(encodeHints(lagging), decodeHints)).toEqual(lagging);
  const { applyLagsMs } = lagging;
  expect(received(encodeHints({ ...seeded, applyLagsMs }), decodeHints)).toMatchObject({ applyLagsMs });
  const listers = new Map([[groupId(6), nodeId("ab".repeat(20))]]);
  const listed = [...encodeHints(lagging), 1, 0, 0, 0, 6, 0, 0, 0, 40, 0, 0, 0, ...Buffer.from("ab".repeat(20))];
  expect([...encodeHints({ ...lagging, listers })]).toEqual(listed);
  expect(received(encodeHints({ ...seeded, listers }), decodeHints)).toMatchObject({ listers });
  // An older version reads the fields that it knows and ignores the rest.
  const asBefore = encodeHints({ ...hints, groups: two.map((hint) => ({ ...hint, last: undefined })) });
  expect(encodeHints(whole).subarray(0, asBefore.length)).toEqual(asBefore);
  const silent: Hints = { ...hints, wallMs: undefined };
  expect(received(encodeHints(silent), decodeHints)).toEqual(silent);
});

test("tracing only appends bytes to a forwarded command and its reply", async () => {
  const plain: Forward = { id: 1, group: groupId(2), opcode: 3, slot: slot(4), sessionHeader: undefined, args: [] };
  const traced = { ...plain, traced: true };
  expect([...encodeForward(traced)]).toEqual([...encodeForward(plain), 1]);
  expect(received(encodeForward(traced), decodeForward)).toEqual(traced);
  const scriptCalls = new ScriptCalls();
  scriptCalls.called(2, [utf8Bytes("ping")]);
  scriptCalls.omitted = 5;
  const answer = encodeForwardReply({ id: 1, reply: bulk("v"), scriptCalls });
  await expect(asHex(answer)).toMatchFileSnapshot("golden/answer-with-script-calls.hex");
  expect(scriptCallsOf(received(answer, decodeForwardReply).reply as Reply)).toEqual({
    lines: ['[2 lua] "ping"'],
    omitted: 5,
  });
});

test("a Pub/Sub message matches its golden bytes", async () => {
  const published: Published = { sharded: true, channel: utf8Bytes("news"), message: utf8Bytes("hello") };
  await expect(asHex(encodePublished(published))).toMatchFileSnapshot("golden/published.hex");
});

test("a Pub/Sub message round-trips", () => {
  const bytes = fc.uint8Array({ maxLength: 40 });
  const published = fc.record({ sharded: fc.boolean(), channel: bytes, message: bytes });
  fc.assert(
    fc.property(published, (sent) => {
      expect(decodeMessage(encodePublished(sent))).toEqual({ tag: MessageTag.published, published: sent });
    }),
  );
});

test("arbitrary bytes decode to a Pub/Sub message within the limits or are rejected", () => {
  const long = new Uint8Array(CHANNEL_BYTES_MAX + 1);
  const tooLong = encodePublished({ sharded: false, channel: long, message: new Uint8Array(0) });
  expect(() => decodeMessage(tooLong)).toThrow(RangeError);
  let read = 0;
  const body = fc.oneof(
    fc.uint8Array({ maxLength: 64 }),
    fc.tuple(fc.constantFrom(0, 1, 2), fc.nat(40), fc.uint8Array({ maxLength: 64 })).map(([keyspace, length, rest]) => {
      const bytes = new Uint8Array(5 + rest.length);
      bytes[0] = keyspace;
      bytes[1] = length;
      bytes.set(rest, 5);
      return bytes;
    }),
  );
  fc.assert(
    fc.property(body, (bytes) => {
      const message = new Uint8Array([MessageTag.published, ...bytes]);
      try {
        const decoded = decodeMessage(message);
        if (decoded.tag !== MessageTag.published) throw new Error("another message");
        expect(encodePublished(decoded.published)).toEqual(message);
        read += 1;
      } catch (error) {
        if (!(error instanceof RangeError || error instanceof ShortInput)) throw error;
      }
    }),
    { numRuns: 2_000 },
  );
  expect(read).toBeGreaterThan(100);
});

test("a forwarded write carries its pipeline id after the fields that older versions read", () => {
  const sessionHeader = { session: 9, sequence: 2, ackedBelow: 1, isFromClient: false };
  const plain: Forward = { id: 1, group: groupId(2), opcode: 2, slot: slot(3), sessionHeader, args: [utf8Bytes("k")] };
  for (const traced of [undefined, true]) {
    const withId = { ...plain, traced, pipelineId: 0x3fff_ffff };
    expect(received(encodeForward(withId), decodeForward)).toEqual(withId);
    const rest = encodeForward(withId).subarray(encodeForward(plain).length);
    expect([...rest]).toEqual([traced ? 3 : 2, 0xff, 0xff, 0xff, 0x3f]);
  }
});

test("a forwarded read carries its sender's term after the fields that older versions read", () => {
  const plain: Forward = { id: 1, group: groupId(2), opcode: 3, slot: slot(4), sessionHeader: undefined, args: [] };
  const confirmed = { ...plain, confirmation: { replica: replicaId(5), term: term(6) } };
  expect(received(encodeForward(confirmed), decodeForward)).toEqual(confirmed);
  const rest = encodeForward(confirmed).subarray(encodeForward(plain).length);
  expect(Buffer.from(rest).toString("hex")).toBe("0405000000000000000600000000000000");
});
