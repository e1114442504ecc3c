import { expect, test } from "vitest";
import { LARGE_REPLY_LIMITS } from "../../execution/admission/index.ts";
import { ServingWorld } from "./testing/serving-world.ts";

test("a forwarded read that is postponed for lack of reply memory keeps its place ahead of later reads", () => {
  const world = new ServingWorld();
  const { admission } = world;
  const { memoryBytesMax } = LARGE_REPLY_LIMITS;
  Object.assign(admission.replies, { limits: { ...LARGE_REPLY_LIMITS, largeBytes: 100 } });
  for (const key of ["forwarded", "local"]) world.write(`setrange ${key} 1000 a`);
  const served: string[] = [];
  const send = (key: string): void => {
    const forwarded = key === "forwarded" && { returnToSender: () => {}, postpone: () => served.push("postponed") };
    const read = world.read(key, false, "get", { client: key, complete: () => served.push(key), ...forwarded });
    world.serving.serve([{ ...read, arrivedMs: world.iterationMs }], false);
  };
  const pass = (ms: number): void => {
    world.iterationMs += ms;
    admission.replies.tick(world.iterationMs);
    admission.runIteration();
  };
  admission.replies.take("client", memoryBytesMax);
  send("forwarded");
  pass(1_000);
  send("local");
  pass(1_000);
  send("forwarded");
  pass(1);
  admission.replies.release("client", memoryBytesMax);
  pass(1);
  expect(served).toEqual(["postponed", "forwarded", "local"]);
});
