import { expect, test } from "vitest";
import { groupId, index, term } from "../../core/base/index.ts";
import { asDamage, encodeObject } from "./frames.ts";
import { PresenceCheck } from "./presence.ts";
import { memoryStore } from "./testing/fakes.ts";
import { newBaseId, Timeline } from "./timeline.ts";

const [FIRST, LAST] = [1_500, 21_500];
const GROUPS = [{ group: groupId(1), index: index(1), term: term(1), bytes: 0, checksum: 0 }];
const BASE = {
  id: newBaseId(FIRST),
  groups: GROUPS,
  fromMs: 0,
  firstSegment: FIRST,
  previousId: "",
  lastSegment: FIRST,
  logBytes: 0,
};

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
  const bytes = await encodeObject(BASE);
  objects.set(timeline.manifestName(BASE.id), bytes).set(timeline.rowsName(BASE.id, groupId(1)), bytes);
  for (let number = FIRST; number <= LAST; number += 1) objects.set(timeline.segmentName(number), bytes);
  const check = new PresenceCheck(timeline, BASE);
  const run = () => check.run(LAST, new AbortController().signal).catch(asDamage);
  expect(await run()).toBeUndefined();

  for (let number = from; number < from + count; number += 1) objects.delete(timeline.segmentName(number));
  listings = 0;
  for (let done = 1; done < runs; done += 1) await run();
  expect(await run()).toMatchObject({ detail: `${timeline.segmentName(from)} is missing or empty.` });
  expect(listings).toBeLessThanOrEqual(12 * runs);
});

test("a base in Glacier counts as lost", async () => {
  const objects = new Map<string, Uint8Array>();
  const store = memoryStore(objects);
  const list: typeof store.list = async function* (folder) {
    for await (const info of store.list(folder)) yield { ...info, unreadableClass: "GLACIER" };
  };
  const timeline = new Timeline({ ...store, list }, 1);
  const bytes = await encodeObject(BASE);
  const rows = timeline.rowsName(BASE.id, groupId(1));
  objects.set(timeline.manifestName(BASE.id), bytes).set(rows, bytes).set(timeline.segmentName(FIRST), bytes);
  const loss = await new PresenceCheck(timeline, BASE).run(FIRST, new AbortController().signal).catch(asDamage);
  expect(loss).toMatchObject({ detail: expect.stringContaining(`${rows} is in the storage class GLACIER`) });
});
