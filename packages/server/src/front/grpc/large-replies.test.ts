import { EventEmitter } from "node:events";
import { expect, test } from "vitest";
import { bulk, PackedItems } from "../../core/execution/commands/index.ts";
import type { Work } from "./call.ts";
import { LargeReplies } from "./large-replies.ts";

const MIB = 1024 * 1024;
const newCall = () => Object.assign(new EventEmitter(), { cancelled: false });

test("a reply that is too large for one message is refused without being decoded", () => {
  const undecodable = new PackedItems("array", 600_000, [], new Uint8Array(0), false, 20 * MIB);
  for (const reply of [undecodable, bulk(new Uint8Array(145 * MIB))]) {
    expect(new LargeReplies().refusalOf(newCall(), reply)).toMatch(/limit for gRPC; ask for less/);
  }
});

test("large replies count toward their limit until their calls have closed", () => {
  const replies = new LargeReplies();
  const value = bulk(new Uint8Array(128 * MIB));
  const calls = [newCall(), newCall()];
  expect(calls.map((call) => replies.refusalOf(call, value))).toEqual([undefined, undefined]);
  expect(replies.refusalOf(newCall(), value)).toMatch(/try again later/);
  expect(replies.refusalOf(newCall(), bulk(new Uint8Array(MIB)))).toBeUndefined();
  calls[0]?.emit("cancelled");
  expect(replies.refusalOf(newCall(), value)).toBeUndefined();
});

test("large reads wait in order for the replies of others, unless their calls end", () => {
  const replies = new LargeReplies();
  const value = bulk(new Uint8Array(128 * MIB));
  const results: string[] = [];
  const read: Work = { bytes: 0, isWrite: false, isInSession: false, run: (complete) => complete(value) };
  const started = [0, 1, 2, 3, 4].map((number) => {
    const [call, work] = [newCall(), replies.waitingForRoom(read, () => true)];
    work.run((reply) => results.push(replies.refusalOf(call, reply) ?? `${number} ${reply.type}`));
    return { call, work };
  });
  started[2]?.work.stopWaiting?.();
  started[0]?.call.emit("cancelled");
  expect(results).toEqual(["0 bulk", "1 bulk", "2 error", "3 bulk"]);
  started[1]?.call.emit("cancelled");
  expect(results.at(-1)).toBe("4 bulk");
});
