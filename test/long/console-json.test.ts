/** The console shows and edits JSON documents and Bloom filters (needs Debian's `chromium`). */

import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { checkLayout, expectText } from "../harness/browser.ts";
import type { TestCluster } from "../harness/cluster.ts";
import { card, confirm, enter, MARKUP, open, press, shareCluster, submit, useBrowser } from "../harness/console.ts";

useBrowser();

let cluster: TestCluster;
const call = shareCluster(
  (started) => {
    cluster = started;
  },
  { nodes: 1, shards: 2 },
);

const tree = (page: Page) => page.getByRole("group", { name: "Document" });

test("a document is edited as a tree, and keeps its order, its numbers and the changes of others", async () => {
  const odd = JSON.stringify(`${MARKUP}'].*\\\n`);
  const start = `{"id":18446744073709551615,"2":1.0,"1":null,${odd}:${odd}`;
  const original = `${start},"tasks":[{"name":"pack","done":false},{"name":"ship","done":false}]}`;
  const page = await open(cluster, "data");
  await press(page, "New key");
  await page.getByLabel("Type", { exact: true }).selectOption("JSON");
  await submit(page, "Save", { Key: "order", JSON: '{"id":}' });
  await expectText(page.getByRole("dialog").getByRole("alert"), /column 7/);
  await confirm(page, "Save", { JSON: original });
  await expectText(tree(page), /id: 18446744073709551615[^]*2: 1\.0[^]*1: null[^]*<script>/);
  expect(await page.locator("main img, main script").count()).toBe(0);
  await checkLayout(page, "json");
  await call("EXPIRE", "order", "9000");
  await press(page, "Edit $");
  await checkLayout(page, "json-edit");
  await confirm(page, "Save");
  expect([await call("JSON.GET", "order"), await call("TTL", "order")]).toEqual([original, expect.closeTo(9_000, -3)]);

  await press(page, 'Edit $["tasks"][0]["done"]');
  await call("JSON.ARRPOP", "order", "$.tasks", "0");
  await submit(page, "Save", { JSON: "true" });
  await expectText(page.getByRole("dialog"), "Another client has changed this");
  await page.keyboard.press("Escape");
  await press(page, `Edit $[${odd}]`);
  await confirm(page, "Save", { JSON: "-9223372036854775807" });
  await press(page, 'Add $["tasks"]');
  await confirm(page, "Save", { JSON: "2.0" });
  await press(page, "Add $");
  await confirm(page, "Save", { Name: "", JSON: "[]" });
  await press(page, 'Delete $["1"]');
  await confirm(page, "Delete");
  expect(await call("JSON.GET", "order")).toBe(
    `{"id":18446744073709551615,"2":1.0,${odd}:-9223372036854775807,"tasks":[{"name":"ship","done":false},2.0],"":[]}`,
  );
});

test("a large document is loaded on request and shown in pages", async () => {
  const items = Array.from({ length: 50_000 }, (_, id) => ({ id, note: "x".repeat(170) }));
  expect(await call("JSON.SET", "catalog", "$", JSON.stringify({ items }))).toBe("OK");
  const page = await open(cluster, "data?key=catalog");
  await page.getByRole("button", { name: /^Load 9/ }).click();
  await press(page, 'Children of $["items"]');
  await tree(page).getByRole("button", { name: "Next" }).click();
  await expectText(tree(page), '199: {"id":199,');
  expect(await tree(page).locator("tbody tr").count()).toBe(103);
  await enter(page, "Start at index", "49990");
  await press(page, 'Children of $["items"][49991]');
  await press(page, 'Edit $["items"][49991]["note"]');
  await confirm(page, "Save", { JSON: '"sold"' });
  await expectText(tree(page), 'note: "sold"');
  await checkLayout(page, "json-large");
  await press(page, 'Delete $["items"]');
  await confirm(page, "Delete");
  expect(await call("JSON.GET", "catalog")).toBe("{}");
});

test("a string that holds JSON is formatted, and is edited as it is stored", async () => {
  const stored = '{"2":1.0, "1":[9007199254740993]}';
  await call("SET", "cached", stored);
  const page = await open(cluster, "data?key=cached");
  await expectText(page.locator("pre"), '{\n  "2": 1.0,\n  "1": [\n    9007199254740993\n  ]\n}');
  await checkLayout(page, "json-string");
  await press(page, "Edit");
  await confirm(page, "Save");
  expect(await call("GET", "cached")).toBe(stored);
  await page.getByLabel("Format JSON").uncheck();
  await expectText(page.locator("pre"), stored);
});

test("a filter is created and checked, keys are listed by type, and a reader is offered no change", async () => {
  await call("JSON.SET", "shop:settings", "$", '{"tags":["new"]}');
  const page = await open(cluster, "data");
  await press(page, "New key");
  await page.getByLabel("Type", { exact: true }).selectOption("Bloom filter");
  await confirm(page, "Save", { Key: "shop:seen", Capacity: "5000" });
  await enter(page, "Check an item", MARKUP);
  await expectText(card(page, "Value"), `${MARKUP} was never added.`);
  await press(page, "Add item");
  await confirm(page, "Save", { Item: MARKUP });
  await expectText(card(page, "Value"), /probably added[^]*Items\s+1\s+Capacity\s+5,000\s+Size\s+[\d.]+ KiB/);
  await checkLayout(page, "bloom");

  await call("ACL", "SETUSER", "default", "-@all", "+@read", "+info", "+acl");
  onTestFinished(async () => void (await call("ACL", "SETUSER", "default", "+@all")));
  await page.reload();
  await enter(page, "Key prefix or pattern", "shop:");
  for (const [type, key, text] of [
    ["JSON", "shop:settings", '0: "new"'],
    ["Bloom filter", "shop:seen", "5,000"],
  ] as const) {
    await page.getByLabel("Type of keys").selectOption(type);
    await expectText(page.locator(".keys"), new RegExp(`^${key}\\s+${type}$`));
    await page.locator(".keys a").click();
    await expectText(card(page, "Value"), text);
    expect(await page.getByRole("button", { name: /^(Add|Edit|Delete|Set TTL|New key)/ }).count()).toBe(0);
  }
});
