/**
 * The console shows and edits strings and collections (needs Debian's `chromium`). `SHERD_TEST_MEMBERS` sets the size
 * of its large values.
 */

import { setTimeout as sleep } from "node:timers/promises";
import { gzipSync } from "node:zlib";
import { encode } from "@msgpack/msgpack";
import { describe, expect, onTestFinished, test } from "vitest";
import { checkLayout, expectText } from "../harness/browser.ts";
import { TestCluster } from "../harness/cluster.ts";
import {
  type Call,
  callerOf,
  card,
  confirm,
  enter,
  MARKUP,
  open,
  press,
  shareCluster,
  submit,
  useBrowser,
} from "../harness/console.ts";
import { dial } from "../harness/users.ts";

const MEMBERS = Number(process.env["SHERD_TEST_MEMBERS"] ?? 20_000);

useBrowser();

describe("on one cluster", () => {
  let cluster: TestCluster;
  const call = shareCluster((started) => {
    cluster = started;
  });

  test("keys of every type are created, edited and deleted", async () => {
    const page = await open(cluster, "data?db=3");
    await call("SELECT", "3");
    onTestFinished(async () => void (await call("SELECT", "0")));
    const create = async (type: string, fields: Record<string, string>): Promise<void> => {
      await press(page, "New key");
      await page.getByLabel("Type", { exact: true }).selectOption(type);
      await confirm(page, "Save", { Key: type, ...fields });
      await expectText(page.locator(".facts"), new RegExp(`^${type}`));
    };
    const act = async (button: string, fields?: Record<string, string>): Promise<void> => {
      await press(page, button);
      await confirm(page, fields === undefined ? "Delete" : "Save", fields);
    };
    await create("string", { Value: "one" });
    await act("Set TTL", { "TTL in seconds": "900" });
    await act("Edit", { Value: "a\\n\nb" });
    expect([await call("GET", "string"), await call("TTL", "string")]).toEqual(["a\\n\nb", expect.closeTo(900, -2)]);
    await expectText(page.locator(".facts"), "expires in 15 min");
    await press(page, "Edit");
    await call("SET", "string", "by another client");
    await submit(page, "Save", { Value: "lost update" });
    await expectText(page.getByRole("dialog"), "Another client has changed this");
    await page.keyboard.press("Escape");
    expect(await call("GET", "string")).toBe("by another client");

    await create("hash", { Field: "a", Value: "1", "TTL in seconds": "500" });
    await act("Add field", { Field: "b", Value: "2" });
    await act("Edit a", { Value: "3" });
    await act("Delete b");
    expect(await call("HGETALL", "hash")).toEqual(["a", "3"]);
    expect(await call("HTTL", "hash", "FIELDS", "1", "a")).toEqual([expect.closeTo(500, -2)]);

    await create("list", { Element: "x" });
    for (const Element of ["y", "x"]) await act("Add element", { Element });
    await act("Edit 1", { Element: "z" });
    await act("Delete 2");
    expect(await call("LRANGE", "list", "0", "-1")).toEqual(["x", "z"]);

    await create("set", { Member: "m" });
    await act("Edit m", { Member: "n" });
    expect(await call("SMEMBERS", "set")).toEqual(["n"]);

    await create("zset", { Member: "m", Score: "1.5" });
    await act("Edit 0", { Score: "-inf" });
    expect(await call("ZRANGE", "zset", "0", "-1", "WITHSCORES")).toEqual(["m", "-inf"]);

    await create("stream", { ID: "1-1", Field: "f", Value: "v" });
    await act("Add entry", { ID: "2-1", Field: "g", Value: "w" });
    await act("Delete 1-1");
    expect(await call("XRANGE", "stream", "-", "+")).toEqual([["2-1", ["g", "w"]]]);
    await act("Delete key");
    await expectText(card(page, "Value"), "This key does not exist.");
    expect(await call("DBSIZE")).toBe(5);
  });

  test("an edit keeps the bytes and the TTL that the user has not changed", async () => {
    const every = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));
    const key = Buffer.concat([Buffer.from("every:"), every]);
    await call("HSETEX", key, "EX", "500", "FIELDS", "1", every, every);
    await call("SET", "path", "C:\\new\\table\n");
    const page = await open(cluster, "data");
    await enter(page, "Key prefix or pattern", "every:");
    await page.getByRole("link", { name: /^every:/ }).click();
    await page.getByRole("button", { name: /^Edit / }).click();
    await call("HEXPIRE", key, "9000", "FIELDS", "1", every);
    const text = page.getByRole("dialog").getByLabel("Value", { exact: true });
    const escapes = page.getByRole("checkbox");
    await escapes.click();
    await expectText(page.getByRole("dialog"), "only with escapes");
    expect(await escapes.isChecked()).toBe(true);
    await confirm(page, "Save", { Value: `${await text.inputValue()}!` });
    expect(await call("HGETALL", key)).toEqual([every.toString("latin1"), `${every.toString("latin1")}!`]);
    expect(await call("HTTL", key, "FIELDS", "1", every)).toEqual([expect.closeTo(9_000, -3)]);

    await page.goto(page.url().replace(/key=.*/, "key=path"));
    await press(page, "Edit");
    await text.fill(`${await text.inputValue()}one`);
    await escapes.check();
    await text.fill(`${await text.inputValue()}\\x32`);
    await escapes.uncheck();
    await confirm(page, "Save");
    expect(await call("GET", "path")).toBe("C:\\new\\table\none2");
  });

  test("a conflict keeps the typed text and shows the other value, also before a deletion", async () => {
    await call("HSET", "cart", "a", "1", "b", "2");
    const page = await open(cluster, "data?key=cart");
    const dialog = page.getByRole("dialog");
    await press(page, "Edit a");
    await call("HSET", "cart", "a", "theirs");
    await submit(page, "Save", { Value: "mine" });
    await expectText(dialog, /The field a is now\s+theirs[^]*Another client/);
    await checkLayout(page, "conflict");
    await confirm(page, "Save anyway");
    expect(await call("HGET", "cart", "a")).toBe("mine");
    for (const [button, action, fields] of [
      ["Delete b", "Delete", {}],
      ["Set TTL", "Save", { "TTL in seconds": "5" }],
      ["Delete key", "Delete", {}],
    ] as const) {
      await press(page, button);
      await call("HSET", "cart", "b", `before ${button}`);
      await submit(page, action, fields);
      await expectText(dialog, new RegExp(`The field b is now\\s+before ${button}`));
      expect([await call("HLEN", "cart"), await call("TTL", "cart")]).toEqual([2, -1]);
      await confirm(page, button === "Delete key" ? "Delete anyway" : "Cancel");
    }
    expect(await call("EXISTS", "cart")).toBe(0);
  });

  test.each(["+@all", "-@all +@read +@write +@transaction +acl"])("a busy hash is edited with %s", async (rules) => {
    await call("HSET", "busy", "note", "old");
    await call("ACL", "SETUSER", "default", ...rules.split(" "));
    let isBusy = true;
    const writes = (async () => {
      while (isBusy) await Promise.all([call("HINCRBY", "busy", "hits", "1"), sleep(50)]);
    })();
    onTestFinished(async () => {
      isBusy = false;
      await writes;
      await call("ACL", "SETUSER", "default", "+@all");
    });
    const page = await open(cluster, "data?key=busy");
    for (const Value of ["one", "two", "three"]) {
      await press(page, "Edit note");
      await confirm(page, "Save", { Value });
      expect(await call("HGET", "busy", "note")).toBe(Value);
    }
  });

  test("TTLs count down, and saving one unchanged does not extend it", async () => {
    await call("HSETEX", "lease", "EX", "1000", "FIELDS", "1", "a", "1");
    await call("EXPIRE", "lease", "1000");
    const before = await call("PEXPIRETIME", "lease");
    const page = await open(cluster, "data?key=lease");
    await expectText(card(page, "Value"), /expires in 1[67] min[^]*\s1[67] min/);
    await page.clock.setFixedTime(Date.now() + 600_000);
    await expectText(card(page, "Value"), /expires in [67] min[^]*\s[67] min/);
    await press(page, "Set TTL");
    expect(Number(await page.getByLabel("TTL in seconds").inputValue())).toBeLessThanOrEqual(400);
    await confirm(page, "Save");
    expect(await call("PEXPIRETIME", "lease")).toBe(before);
  });

  test("an entry's value cannot pass for further fields", async () => {
    await call("XADD", "alike", "1-1", "a", "1", "b", "x=y  c=3");
    await call("XADD", "alike", "2-1", "a", "1", "b", "x=y", "c", "3");
    const page = await open(cluster, "data?key=alike");
    await expectText(page.getByLabel("Elements"), /a=1 {2}b="x=y {2}c=3"[^]*a=1 {2}b="x=y" {2}c=3/);
  });

  test("ordered values are paged in descending order, and streams show the lag of their groups", async () => {
    const numbers = Array.from({ length: 150 }, (_, at) => `${at}`);
    await call("RPUSH", "jobs", ...numbers);
    await call("ZADD", "ranks", ...numbers.flatMap((at) => [at, at]));
    await Promise.all(numbers.map((at) => call("XADD", "orders", `${at}-1`, "n", at)));
    for (const [name, id] of [
      ["billing", "0"],
      [MARKUP, "70-1"],
    ] as const)
      await call("XGROUP", "CREATE", "orders", name, id);
    await call("XREADGROUP", "GROUP", "billing", "worker", "COUNT", "30", "STREAMS", "orders", ">");
    const page = await open(cluster, "data");
    const cells = page.getByRole("group", { name: "Elements" }).locator("td:first-child");
    const shown = () =>
      expect.poll(async () => (await cells.allInnerTexts()).map((text) => text.split("-")[0]), { timeout: 30_000 });
    for (const key of ["jobs", "ranks", "orders"]) {
      await page.evaluate(`location.hash = "#/data?key=${key}"`);
      await shown().toEqual(numbers.slice(0, 100));
      await page.getByLabel("Descending").check();
      await shown().toEqual(numbers.slice(50).reverse());
      await card(page, "Value").getByRole("button", { name: "Next" }).click();
      await shown().toEqual(numbers.slice(0, 50).reverse());
    }
    await expectText(page.getByLabel("Consumer groups"), /<\/script>\s+unknown[^]*billing\s+120\s+30\s+1\s+29-1/);
    await checkLayout(page, "groups");
  });

  test("large elements are shown in smaller pages, and each can be read whole", async () => {
    const filler = "x".repeat(700_000);
    for (let at = 1; at <= 100; at += 1) await call("XADD", "uploads", `${at}-0`, "body", filler, "name", `file ${at}`);
    onTestFinished(async () => void (await call("DEL", "uploads")));
    const page = await open(cluster, "data?key=uploads");
    await expect.poll(() => card(page, "Value").locator("tbody tr").count()).toBe(10);
    await press(page, "Show 3-0");
    const dialog = page.getByRole("dialog");
    for (let pages = 0; pages < 10; pages += 1) await dialog.getByRole("button", { name: "Next" }).press("Enter");
    await expectText(dialog, /name="file 3"\s+Bytes 655,360 to/);
    await checkLayout(page, "element");
  });

  test("JSON, MessagePack and gzip are decoded for display, and edited as they are stored", async () => {
    const packed = encode({ name: MARKUP, id: 9007199254740993n }, { useBigInt64: true });
    const fields = {
      json: Buffer.from('{"2":1.0, "1":"<b>"}'),
      packed: Buffer.from(packed),
      zipped: gzipSync(packed),
      huge: gzipSync(Buffer.alloc(64 * 1024 * 1024, "a")),
    };
    await call("HSET", "encoded", ...Object.entries(fields).flat());
    const page = await open(cluster, "data?key=encoded");
    const row = (name: string) => page.getByRole("row", { name: new RegExp(`^${name} `) });
    const unpacked = `{\n  "name": ${JSON.stringify(MARKUP)},\n  "id": 9007199254740993\n}`;
    await expectText(row("json"), '{\n  "2": 1.0,\n  "1": "<b>"\n}');
    await expectText(row("packed"), `MessagePack\n${unpacked}`);
    await expectText(row("zipped"), `gzip, MessagePack\n${unpacked}`);
    await checkLayout(page, "decoded");
    await press(page, "Show huge");
    await expectText(page.getByRole("dialog"), "Only the first 4.0 MiB are shown.");
    await press(page, "Close");
    for (const name of ["json", "packed", "zipped"] as const) {
      await press(page, `Edit ${name}`);
      await confirm(page, "Save", { "TTL in seconds": "500" });
      await expectText(row(name), "8 min");
      expect(await call("HGET", "encoded", name)).toBe(fields[name].toString("latin1"));
    }
    await page.getByLabel("Format values").uncheck();
    await expectText(row("zipped"), "\\x1f\\x8b\\x08");

    await call("RPUSH", "tasks", "[1,2,3,4,5,6,7]");
    await page.evaluate('location.hash = "#/data?key=tasks"');
    await expectText(row("0"), "  5,…");
    await press(page, "Show 0");
    await expectText(page.getByRole("dialog"), "  7\n]");
    await press(page, "Close");

    await call("SET", "zipped", fields.zipped);
    await page.evaluate('location.hash = "#/data?key=zipped"');
    await expectText(page.locator("pre"), unpacked);
    await press(page, "Edit");
    await expectText(page.getByRole("dialog"), "Edit the value as stored (gzip, MessagePack)");
    await confirm(page, "Save");
    expect(await call("GET", "zipped")).toBe(fields.zipped.toString("latin1"));
  });

  test("a stream shows the times of its IDs, and a group's pending entries in pages", async () => {
    const ms = new Date(2026, 0, 31, 12, 0, 5).getTime();
    const ids = ["7-0", ...Array.from({ length: 120 }, (_, at) => `${ms}-${at}`)];
    for (const id of ids) await call("XADD", "mails", id, "to", "ada");
    await call("XGROUP", "CREATE", "mails", "senders", "0");
    await call("XREADGROUP", "GROUP", "senders", MARKUP, "STREAMS", "mails", ">");
    const page = await open(cluster, "data?key=mails");
    await expectText(page.getByLabel("Elements"), /7-0\s+to=ada[^]*-0\s+2026-01-31 12:00:05\s+to=ada/);
    await press(page, "121 pending in senders");
    const pending = card(page, "Pending entries");
    const shown = () => expect.poll(() => pending.locator("td:first-child").allInnerTexts(), { timeout: 30_000 });
    await shown().toEqual(ids.slice(0, 100));
    await expectText(pending, /12:00:05\s+<img.*<\/script>\s+\d+ s\s+1\s/);
    await checkLayout(page, "pending");
    await pending.getByRole("button", { name: "Next" }).click();
    await shown().toEqual(ids.slice(100));
    await call("XACK", "mails", "senders", ...ids);
    await press(page, "Refresh");
    await expectText(pending, "No entries are pending.");
  });

  test("an error quotes the user's text unchanged", async () => {
    await call("ZADD", "board", "1", "abc");
    const page = await open(cluster, "data?key=board");
    await enter(page, "Start at member", "a`b`c");
    await expectText(card(page, "Value").getByRole("alert"), "There is no member a`b`c.");
    await checkLayout(page, "error");
  });
});

/** Creates a value of each type with MEMBERS elements. */
async function createLargeValues(call: Call): Promise<void> {
  const appendEntries = "for at = ARGV[1], ARGV[2] do redis.call('XADD', KEYS[1], '1-' .. at, 'player', at) end";
  for (let from = 0; from < MEMBERS; from += 10_000) {
    const numbers = Array.from({ length: Math.min(10_000, MEMBERS - from) }, (_, at) => from + at);
    const players = numbers.map((at) => `player:${at}`);
    const replies = [
      await call("ZADD", "scores", ...players.flatMap((name, at) => [`${from + at}`, name])),
      await call("HSET", "profiles", ...players.flatMap((name, at) => [name, `{"level":${at % 60}}`])),
      await call("SADD", "online", ...players),
      await call("RPUSH", "queue", ...players),
      await call("EVAL", appendEntries, "1", "logins", `${from}`, `${from + numbers.length - 1}`),
    ];
    expect(replies).toEqual([numbers.length, numbers.length, numbers.length, from + numbers.length, null]);
  }
}

test("large values are shown in pages", { timeout: 300_000 + MEMBERS }, async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const call = callerOf(await dial(cluster, "node-1"));
  await createLargeValues(call);
  await call("SETRANGE", "bitmap", "5000000", "end");
  const page = await open(cluster, "data");
  const value = card(page, "Value");
  const [rows, next] = [value.locator("tbody tr"), value.getByRole("button", { name: "Next" })];
  const [last, middle] = [MEMBERS - 1, Math.floor(MEMBERS / 2)];
  /** Opens the key, goes to its second page and back with the keyboard, and then searches. */
  const browse = async (key: string, label: string, text: string, expected: string): Promise<void> => {
    await page.goto(page.url().replace(/#.*/, `#/data?key=${key}`));
    await expectText(value, new RegExp(`${key}[^]*\\s${MEMBERS.toLocaleString("en")} [^]*Page 1`));
    const first = await rows.allInnerTexts();
    await next.press("Enter");
    await expectText(value.getByRole("status"), "Page 2");
    expect(new Set([...first, ...(await rows.allInnerTexts())]).size).toBe(200);
    for (const pressed of ["Shift+Tab", "Enter"]) await page.keyboard.press(pressed);
    await expectText(value.getByRole("status"), "Page 1");
    expect(await rows.allInnerTexts()).toEqual(first);
    expect(await page.evaluate("document.activeElement.textContent")).toBe("Previous");
    await enter(page, label, text);
    await expectText(rows.first(), new RegExp(`^${expected}\\s`));
  };
  await browse("scores", "Start at rank", "-1", `${last}\\s+player:${last}`);
  await enter(page, "Start at member", `player:${middle}`);
  await expectText(rows.first(), new RegExp(`^${middle}\\s`));
  await checkLayout(page, "sorted-set");
  await browse("logins", "Start at ID", `1-${last}`, `1-${last}\\s+player=${last}`);
  await browse("online", "Member prefix", `player:${last}`, `player:${last}`);
  await browse("queue", "Start at index", `${middle}`, `${middle}\\s+player:${middle}`);
  await value.getByRole("button", { name: `Edit ${middle}`, exact: true }).focus();
  for (const pressed of ["ArrowDown", "ArrowRight", "Enter"]) await page.keyboard.press(pressed);
  await confirm(page, "Delete");
  expect(await call("LRANGE", "queue", `${middle}`, `${middle + 1}`)).toEqual([
    `player:${middle}`,
    `player:${middle + 2}`,
  ]);
  await browse("profiles", "Field prefix", `player:${last}`, `player:${last}`);
  await enter(page, "Field prefix", "");
  await expect.poll(() => rows.count()).toBe(100);
  await checkLayout(page, "data");
  await page.goto(page.url().replace("profiles", "bitmap"));
  await enter(page, "Start at byte", "5000000");
  await expectText(value.locator("pre"), /^end$/);
  await press(page, "Edit");
  await confirm(page, "Save", { Value: "END!" });
  expect([await call("GETRANGE", "bitmap", "-5", "-1"), await call("STRLEN", "bitmap")]).toEqual(["\0END!", 5_000_004]);
});
