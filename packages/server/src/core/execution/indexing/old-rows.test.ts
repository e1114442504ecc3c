import { expect, test } from "vitest";
import { latin1Bytes, slot } from "../../base/index.ts";
import { HAS_VALUE_ID } from "../../storage/btree/head-row.ts";
import { withId } from "../../storage/btree/index.ts";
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

/** A document with one page. The store's memory changes in place, and so does this. */
function newDocument() {
  const head = withId(new Uint8Array(32).fill(HAS_VALUE_ID, 0, 1), 7);
  const page = Uint8Array.of(1, 2, 3);
  const rows = { cachedRow: () => newRow(RowKind.hash, 0, 1, head), cachedPage: () => page };
  const name = fillPageName(new Uint8Array(PAGE_NAME_BYTES), 7, 0);
  return { head, page, name, oldRows: new OldRows(rows, newResources()) };
}

test("a view keeps a row's bytes when the store overwrites them", () => {
  const { head, oldRows } = newDocument();
  const [view, before] = [oldRows.open(), [...head]];
  oldRows.keepRow(slot(0), keyOf(0));
  head.fill(0xff);
  expect([...(view.row(keyOf(0))?.payload ?? [])]).toEqual(before);
});

test("a view keeps a page's bytes when the store overwrites them", () => {
  const { page, name, oldRows } = newDocument();
  const view = oldRows.open();
  oldRows.keepPage(slot(0), name);
  page.fill(0xff);
  oldRows.keepRow(slot(0), keyOf(0));
  oldRows.settle();
  expect([...(view.pages(slot(0), name) ?? [])]).toEqual([1, 2, 3]);
});

test("a view keeps the pages of a row that it has taken over from a later view", () => {
  const { head, name, oldRows } = newDocument();
  const view = oldRows.open();
  // A change of another value gives the later view a generation of its own.
  head.set(withId(head, 8));
  oldRows.keepRow(slot(0), keyOf(1));
  const later = oldRows.open();
  head.set(withId(head, 7));
  oldRows.keepRow(slot(0), keyOf(0));
  later.release();
  oldRows.keepPage(slot(0), name);
  oldRows.settle();
  expect([...(view.pages(slot(0), name) ?? [])]).toEqual([1, 2, 3]);
});
