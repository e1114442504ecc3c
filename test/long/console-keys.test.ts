/** The console searches and samples 90,000 keys, and deletes only those of its preview (needs Debian's `chromium`). */

import { describe, expect, test } from "vitest";
import { checkLayout, expectText } from "../harness/browser.ts";
import { TestCluster } from "../harness/cluster.ts";
import { card, confirm, enter, MARKUP, open, press, shareCluster, useBrowser } from "../harness/console.ts";
import { dial } from "../harness/users.ts";

useBrowser();

describe("on one cluster", () => {
  let cluster: TestCluster;
  const call = shareCluster((started) => {
    cluster = started;
  });

  test("keys are searched and paged, also with the keyboard, and any bytes stay text", async () => {
    await call("SET", Buffer.from(`odd:${MARKUP}\xff\n`, "latin1"), Buffer.from(`${MARKUP}\0\r\n\xfe`, "latin1"));
    const page = await open(cluster, "data");
    await enter(page, "Key prefix or pattern", "user:");
    const seen = new Set<string>();
    for (const number of [1, 2, 3]) {
      await expectText(card(page, "Keys").getByRole("status"), `Page ${number}`);
      for (const name of await page.locator(".keys .mono").allInnerTexts()) seen.add(name);
      if (number < 3) await press(page, "Next");
    }
    expect(seen).toEqual(new Set(Array.from({ length: 250 }, (_, at) => `user:${at}`)));
    await enter(page, "Key prefix or pattern", "odd:<");
    await expectText(card(page, "Keys").getByRole("status"), "1 key");
    for (const key of ["Tab", "Tab", "Tab", "Enter"]) await page.keyboard.press(key);
    await expectText(card(page, "Value").locator("h2"), `odd:${MARKUP}\\xff\\n`);
    await expectText(card(page, "Value").locator("pre"), `${MARKUP}\\x00\\r\\n\\xfe`);
    await press(page, "Edit");
    await checkLayout(page, "edit");
    await confirm(page, "Save", { Value: "\\xfd\\r\\n\\\\" });
    expect(await call("GET", Buffer.from(`odd:${MARKUP}\xff\n`, "latin1"))).toBe("\xfd\r\n\\");
    expect(await page.locator("main img, main script").count()).toBe(0);
  });

  test("Enter repeats a search", async () => {
    const page = await open(cluster, "data");
    await enter(page, "Key prefix or pattern", "late:");
    await expectText(card(page, "Keys"), "No key was found.");
    await call("SET", "late:1", "value");
    await page.keyboard.press("Enter");
    await expectText(page.locator(".keys"), "late:1");
  });

  test("a value does not wait for a search, and a replaced search stops", async () => {
    const page = await open(cluster, "data?key=user:1");
    // This proxy holds back a search for `slow`, and everything behind it on its connection.
    let searches = 0;
    let held: (() => void)[] | undefined = [];
    await page.routeWebSocket(/resp$/, (socket) => {
      const node = socket.connectToServer();
      let isBlocked = false;
      socket.onMessage((message) => {
        if (message.includes("slow*")) [isBlocked, searches] = [true, searches + 1];
        // A smaller COUNT makes the search take several calls.
        const send = (): void => node.send(Buffer.from(message.toString().replace("$4\r\n2000", () => "$2\r\n50")));
        if (isBlocked && held !== undefined) held.push(send);
        else send();
      });
    });
    await page.reload();
    await enter(page, "Key prefix or pattern", "slow");
    await expect.poll(() => searches, { timeout: 30_000 }).toBe(1);
    await page.evaluate('location.hash = "#/data?key=user:2"');
    await expectText(card(page, "Value").locator("pre"), '"id": 2\n');
    await enter(page, "Key prefix or pattern", "user:249");
    await expect.poll(() => held?.length, { timeout: 30_000 }).toBe(2);
    for (const send of held) send();
    held = undefined;
    await expectText(page.locator(".keys"), /^user:249\s+string$/);
    await expectText(card(page, "Keys").getByRole("status"), /^(1 key|Page 1)/);
    expect(searches).toBe(1);
  });

  test("a deletion has the keys that the search lists, with escapes in a range and with an exact name", async () => {
    await call("MSET", ...["row!", "row*", "row1", "rowA", "row[1]"].flatMap((name) => [name, "value"]));
    const page = await open(cluster, "data");
    const dialog = page.getByRole("dialog");
    for (const search of ["row[\\x00-\\x2a]", "row[1]"]) {
      await enter(page, "Key prefix or pattern", search);
      await press(page, "Delete matching keys");
      await dialog.getByRole("textbox").fill("2");
      await expectText(page.locator(".keys"), /^(row\S+\s+string\s*){2}$/);
      await checkLayout(page, "delete-exact");
      await press(page, "Delete 2 keys");
      await expectText(dialog, "Done.");
      await confirm(page, "Close");
    }
    expect(await call("KEYS", "row*")).toEqual(["rowA"]);
  });

  test("a new key goes to the database in which its dialog was opened", async () => {
    const page = await open(cluster, "data?db=1");
    await page.getByLabel("Database").selectOption("0");
    await expectText(page.locator(".keys"), "user:");
    await press(page, "New key");
    await page.goBack();
    await expect.poll(() => page.getByLabel("Database").inputValue()).toBe("1");
    await checkLayout(page, "new-key");
    await confirm(page, "Save", { Key: "created", Value: "here" });
    expect(await call("GET", "created")).toBe("here");
  });
});

test("among 90,000 keys, patterns find keys, prefixes are estimated, and only previewed keys are deleted", {
  timeout: 300_000,
}, async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 2 });
  const client = await dial(cluster, "node-1");
  for (let from = 0; from < 90_000; from += 3_000) {
    const prefix = from < 60_000 ? "user:" : from < 81_000 ? "cache:page:" : "cache:[a]*:";
    await client.call(["MSET", ...Array.from({ length: 3_000 }, (_, at) => [`${prefix}${from + at}`, "value"]).flat()]);
  }
  await client.call(["COPY", "user:1", "cache:[a]*:81000", "DB", "1"]);
  const page = await open(cluster, "data");
  const dialog = page.getByRole("dialog");
  for (const [text, status] of [
    ["*:1234[5-7]", /^3 keys/],
    ["cache:[a]*:81000", /^1 key/],
    ["user:*", /^Page 1/],
  ] as const) {
    await enter(page, "Key prefix or pattern", text);
    await expectText(card(page, "Keys").getByRole("status"), status);
  }
  await press(page, "Prefixes");
  await press(page, "Prefixes below cache:");
  await expectText(dialog, /Estimates from .* of 90,000 keys[^]*user:\s+≈ (5[7-9]|6[0-3]),000\s+≈ [\d.]+ MiB/);
  await checkLayout(page, "prefixes");
  await press(page, "[a]*:");
  await press(page, "Delete matching keys");
  const button = dialog.getByRole("button", { name: /^Delete/ });
  expect(await button.isDisabled()).toBe(true);
  await dialog.getByRole("textbox").fill("9000");
  await checkLayout(page, "delete-preview");
  await button.click();
  await dialog.getByRole("button", { name: "Stop" }).dispatchEvent("click");
  await expectText(dialog, "Stopped.");
  const left = Number(await client.call(["DBSIZE"])) - 81_000;
  await expectText(dialog, `Deleted ${(9_000 - left).toLocaleString("en")} of 9,000`);
  await checkLayout(page, "delete-stopped");
  await press(page, "Close");
  await press(page, "Delete matching keys");
  await dialog.getByRole("textbox").fill(`${left}`);
  await client.call(["SET", "cache:[a]*:later", "kept"]);
  await page.evaluate('location.hash = "#/data?db=1"');
  await button.click();
  await expectText(dialog, /in DB 0[^]*Done\./);
  expect(await client.call(["DBSIZE"])).toBe(81_001);
  await client.call(["SELECT", "1"]);
  expect(await client.call(["DBSIZE"])).toBe(1);
});
