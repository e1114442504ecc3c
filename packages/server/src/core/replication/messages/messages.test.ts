import { expect, test } from "vitest";
import { ByteReader, groupId, index, nodeId, replicaId, slot, term, utf8Bytes } from "../../base/index.ts";
import { type Reply, ScriptCalls, scriptCallsOf } from "../../execution/commands/index.ts";
import {
  decodeForward,
  decodeForwardReply,
  decodeHints,
  encodeForward,
  encodeForwardReply,
  encodeHints,
  type Forward,
  type ForwardReply,
  type Hints,
} from "./index.ts";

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

test("hints match their golden bytes, and end after the last optional field that is set", async () => {
  const group = { group: groupId(3), term: term(7), leader: replicaId(2), minMatchIndex: index(99), keys: 12 };
  const databases = [{ database: 3, keys: 5, expiring: 2 }];
  const seeded: Hints = {
    mapVersion: 5,
    isIneligible: true,
    groups: [index(101), index(2 ** 40)].map((last, at) => ({
      ...group,
      last,
      databases: databases.slice(at),
      level: 9,
    })),
    wallMs: 1_790_000_000_123,
    voteOnlyGroups: [],
    levels: { newest: 10, directoryLevel: 9, minPeerLevel: 9, inForce: 9, deadNodes: [nodeId("ab".repeat(20))] },
    hashSeeds: [1, 2],
  };
  await expect(asHex(encodeHints(seeded))).toMatchFileSnapshot("golden/hints.hex");
  expect(received(encodeHints(seeded), decodeHints)).toEqual(seeded);
  const behind: Hints = { ...seeded, clockOffsetMs: -0x1234 };
  expect([...encodeHints(behind)]).toEqual([...encodeHints(seeded), 0, 1, 0x34, 0x12, 0, 0, 0, 0, 0, 0]);
  expect(received(encodeHints(behind), decodeHints)).toEqual(behind);
  const indexStates = new Map([[groupId(3), "building" as const]]);
  const indexed = { ...behind, indexStates };
  expect([...encodeHints(indexed)]).toEqual([...encodeHints(behind), 1, 0, 0, 0, 3, 0, 0, 0, 1]);
  expect(received(encodeHints(indexed), decodeHints)).toEqual(indexed);
  expect(received(encodeHints({ ...seeded, indexStates }), decodeHints)).toEqual({ ...indexed, clockOffsetMs: 0 });
  // A laggard is among the vote-only groups too.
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

test("a forwarded write carries its pipeline id in an optional field", () => {
  const sessionHeader = { session: 9, sequence: 2, ackedBelow: 1, isFromClient: false };
  const plain: Forward = { id: 1, group: groupId(2), opcode: 2, slot: slot(3), sessionHeader, args: [utf8Bytes("k")] };
  for (const traced of [undefined, true]) {
    const withId = { ...plain, traced, pipelineId: 0x3fff_ffff };
    expect(received(encodeForward(withId), decodeForward)).toEqual(withId);
    const rest = encodeForward(withId).subarray(encodeForward(plain).length);
    expect([...rest]).toEqual([traced ? 3 : 2, 0xff, 0xff, 0xff, 0x3f]);
  }
});

test("a forwarded read carries its sender's term in an optional field", () => {
  const plain: Forward = { id: 1, group: groupId(2), opcode: 3, slot: slot(4), sessionHeader: undefined, args: [] };
  const confirmed = { ...plain, confirmation: { replica: replicaId(5), term: term(6) } };
  expect(received(encodeForward(confirmed), decodeForward)).toEqual(confirmed);
  const rest = encodeForward(confirmed).subarray(encodeForward(plain).length);
  expect(Buffer.from(rest).toString("hex")).toBe("0405000000000000000600000000000000");
});
