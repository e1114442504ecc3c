import { expect, test } from "vitest";
import { latin1, latin1Bytes } from "../../base/index.ts";
import { run } from "../../segments/testing/work.ts";
import { array, bulkText } from "../commands/index.ts";
import { PageContents } from "./page-contents.ts";

const [INDEX, SLOTS] = [{}, {}];

/** Each hit is a letter and a version. Returns the page, after it has read the hits that `earlier` does not have. */
function attempt(names: string, earlier?: PageContents, index = INDEX, slots = SLOTS) {
  const hits = names
    .split(" ")
    .map(([key, version]) => ({ key: latin1Bytes(key!), version: Number(version), sortValue: undefined }));
  const page = new PageContents(hits, index, slots);
  run(page.takeFrom(earlier));
  const unread = page.unread.map(({ key, version }) => `${latin1(key)}${version}`);
  // The row of `c` has changed since the view, and `t` has a field with a TTL.
  for (const [at, name] of unread.entries()) if (name !== "c1") page.set(at, [latin1Bytes(name)], name[0] !== "t");
  return { page, unread: unread.join(" ") };
}

test("a further attempt reads only the hits that are new, have changed, or depend on the time", () => {
  const first = attempt("a1 b1 c1 t1").page;
  const { page, unread } = attempt("n1 t1 b1 a2 c2", first);
  expect(unread).toBe("n1 t1 a2 c2");
  expect(page.replies).toEqual(["n1", "t1", "b1", "a2", "c2"].map((name) => array([bulkText(name)])));
  expect([attempt("a1 b1", first, {}).unread, attempt("a1 b1", first, INDEX, {}).unread]).toEqual(["a1 b1", "a1 b1"]);
});
