import { expect, test } from "vitest";
import { latin1Bytes, slot } from "../../base/index.ts";
import { newRow, RowKind } from "../../storage/store/index.ts";
import { fillPageName, PAGE_NAME_BYTES } from "../state-machine/index.ts";
import { INDEX_LIMITS } from "./limits.ts";
import { OldRows } from "./old-rows.ts";
import { IndexResources } from "./services.ts";

const keyspace = {
  cachedRow: () => newRow(RowKind.hash, 0, 1, new Uint8Array(700)),
  cachedPage: () => new Uint8Array(700),
};
const keyOf = (at: number): Uint8Array => latin1Bytes(`k${at}`);
/** The limit is about ten rows or pages. */
const newResources = () => new IndexResources(() => new Uint8Array(0), { ...INDEX_LIMITS, oldRowBytesMax: 10_000 });

test("beyond the node's limit, the replica that holds most loses its rows", () => {
  const resources = newResources();
  const [large, small] = [new OldRows(keyspace, resources), new OldRows(keyspace, resources)];
  const views = [large.open(), small.open()];
  for (let at = 0; at < 9; at += 1) large.keepRow(slot(0), keyOf(at));
  for (let at = 0; at < 3; at += 1) small.keepRow(slot(0), keyOf(at));
  expect(views.map((view) => view.row(keyOf(0)) !== undefined)).toEqual([false, true]);
  for (const view of views) view.release();
  expect([resources.oldRowBytes, resources.oldRowHolders.size]).toEqual([0, 0]);
});

test("the pages of other values exceed the limit only until the command ends, and cost no view its rows", () => {
  const resources = newResources();
  const oldRows = new OldRows(keyspace, resources);
  const view = oldRows.open();
  oldRows.keepRow(slot(0), keyOf(0));
  const name = new Uint8Array(PAGE_NAME_BYTES);
  for (let page = 0; page < 15; page += 1) {
    fillPageName(name, 7, page);
    oldRows.keepPage(slot(0), name);
  }
  oldRows.settle();
  expect(view.row(keyOf(0))).toBeDefined();
  expect(resources.oldRowBytes).toBeLessThan(1_000);
});
