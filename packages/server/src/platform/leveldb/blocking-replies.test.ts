import { MessageChannel } from "node:worker_threads";
import { expect, test } from "vitest";
import { BlockingReplies, postBlockingReply } from "./blocking-replies.ts";

test("a silent engine blocks the main thread only once, until it replies again", () => {
  const { port1, port2 } = new MessageChannel();
  const count = new Int32Array(new SharedArrayBuffer(4));
  const replies = new BlockingReplies({ port: port1, count });
  const stepsOf = (id: number, stepsMax: number): number => {
    let steps = 0;
    replies.await(id, () => ++steps < stepsMax);
    return steps;
  };
  expect([stepsOf(1, 200), stepsOf(2, 200)]).toEqual([100, 0]);
  postBlockingReply({ port: port2, count }, { kind: "readNow", id: 1, bytes: new Uint8Array(1) });
  expect(stepsOf(3, 2)).toBe(2);
  port1.close();
});
