import fc from "fast-check";
import { test } from "vitest";
import { nodeNamed } from "./testing/model.ts";
import { change, modelOn, turns } from "./testing/replica-counts.ts";

test("changes that interrupt each other converge, whichever nodes fail meanwhile", () => {
  const step = fc.tuple(fc.integer({ min: 1, max: 5 }), fc.nat(8), fc.nat(7));
  const layout = fc.constantFrom("aaaaaaa", "aaaabbb", "aabbcde", "abcdefg");
  fc.assert(
    fc.property(layout, fc.array(step, { minLength: 1 }), (letters, steps) => {
      const model = modelOn("machine", letters, 3);
      for (const [count, length, failed] of steps) {
        change(model, count);
        turns(model, length);
        model.down.clear();
        if (model.canLose(nodeNamed(failed).id)) model.down.add(nodeNamed(failed).id);
      }
      model.converge();
      model.down.clear();
      model.converge();
      model.expectFullyReplicated(steps.at(-1)?.[0] as number);
    }),
  );
});
