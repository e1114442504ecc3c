import { isLargeRequest, latin1Bytes, SLOT_COUNT, slot } from "sherd/core/base";
import { expect, test } from "vitest";
import { drawProfile } from "../profile.ts";
import { Random } from "../world/index.ts";
import { probeWriteTo } from "./probe.ts";

test("no run counts a probe's write as large", () => {
  const drawn = Array.from({ length: 40 }, (_, seed) => drawProfile(new Random(BigInt(seed)), "parts"));
  const limits = drawn.flatMap(({ sizes }) => sizes.largeRequests ?? []);
  const smallest = limits.reduce((one, other) => (one.wholeBytesMax <= other.wholeBytesMax ? one : other));
  const writes = Array.from({ length: SLOT_COUNT }, (_, at) => probeWriteTo(slot(at)));
  expect(writes.find(([, ...args]) => isLargeRequest(args.map(latin1Bytes), smallest))).toBeUndefined();
});
