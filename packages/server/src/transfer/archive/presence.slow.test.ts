import { expect, test } from "vitest";
import { groupId, index, term } from "../../core/base/index.ts";
import { asDamage, encodeObject } from "./frames.ts";
import { PresenceCheck } from "./presence.ts";
import { memoryStore } from "./testing/fakes.ts";
import { newBaseId, Timeline } from "./timeline.ts";

const [FIRST, LAST] = [1_500, 21_500];

test.each([
  ["the oldest segment", FIRST, 1, 1],
  ["the newest segment", LAST, 1, 1],
  ["a whole folder", 19_000, 1_000, 1],
  ["a segment whose folder has the first turn", 2_000, 1, 1],
  ["a segment whose folder has the last turn", 20_999, 1, 3],
])("the loss of %s is found with few listings", async (_what, from, count, runs) => {
  let listings = 0;
  const objects = new Map<string, Uint8Array>();
  const timeline = new Timeline(
    memoryStore(objects, (call) => (listings += Number(call !== "get"))),
    1,
  );
  const groups = [{ group: groupId(1), index: index(1), term: term(1), bytes: 0, checksum: 0 }];
  const base = {
    id: newBaseId(FIRST),
    groups,
    fromMs: 0,
    firstSegment: FIRST,
    previousId: "",
    lastSegment: FIRST,
    logBytes: 0,
  };
  const bytes = await encodeObject(base);
  objects.set(timeline.manifestName(base.id), bytes).set(timeline.rowsName(base.id, groupId(1)), bytes);
  for (let number = FIRST; number <= LAST; number += 1) objects.set(timeline.segmentName(number), bytes);
  const check = new PresenceCheck(timeline, base);
  const run = () => check.run(LAST, new AbortController().signal).catch(asDamage);
  expect(await run()).toBeUndefined();

  for (let number = from; number < from + count; number += 1) objects.delete(timeline.segmentName(number));
  listings = 0;
  for (let done = 1; done < runs; done += 1) await run();
  expect(await run()).toMatchObject({ detail: `${timeline.segmentName(from)} is missing or empty.` });
  expect(listings).toBeLessThanOrEqual(12 * runs);
});
