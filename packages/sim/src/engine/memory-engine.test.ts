import { latin1Bytes } from "sherd/core/base";
import { describe, expect, test } from "vitest";
import {
  conformance,
  type EngineUnderTest,
  getText,
} from "../../../server/src/core/storage/store/testing/conformance.ts";
import { MemoryEngine } from "./memory-engine.ts";

const later = (run: () => void): void => {
  setImmediate(run);
};

const under = (engine: MemoryEngine): EngineUnderTest => ({
  engine,
  crash: async () => under(new MemoryEngine(later, engine.crash())),
  end: async () => undefined,
});

describe("the memory engine", () => {
  conformance(async () => under(Object.assign(new MemoryEngine(later), { tombstonesPerStep: 2 })));

  test("a batch that had not taken effect is entirely gone after a crash", async () => {
    const events: (() => void)[] = [];
    const engine = new MemoryEngine((run) => events.push(run));
    const batch = engine.batch();
    batch.put(latin1Bytes("a"), latin1Bytes("1"));
    batch.put(latin1Bytes("b"), latin1Bytes("1"));
    batch.write(() => expect.unreachable("a crashed engine answers nothing"));
    const before = new MemoryEngine(later, engine.crash());
    for (const event of events) event();
    expect(await getText(before, "a", "b")).toEqual([undefined, undefined]);
  });
});
