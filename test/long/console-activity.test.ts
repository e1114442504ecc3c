/** The console runs commands, and shows load, events and backups (needs Debian's `chromium`). */

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { describe, expect, onTestFinished, test } from "vitest";
import { TestArchive } from "../harness/archive.ts";
import { checkLayout, expectText } from "../harness/browser.ts";
import { TestCluster } from "../harness/cluster.ts";
import { card, confirm, enter, go, MARKUP, open, press, shareCluster, useBrowser } from "../harness/console.ts";
import { dial } from "../harness/users.ts";

useBrowser();

describe("on one cluster", () => {
  let cluster: TestCluster;
  const call = shareCluster((started) => {
    cluster = started;
  });

  test("the command line completes, keeps its connection's state, and survives a reply that is too large", async () => {
    const page = await open(cluster, "commands");
    const log = page.getByRole("log");
    const run = (line: string) => enter(page, "Command", line);
    await page.getByLabel("Command", { exact: true }).fill("hgeta");
    await expectText(page.locator("#completion"), "HGETALL");
    await page.keyboard.press("Tab");
    expect(await page.getByLabel("Command", { exact: true }).inputValue()).toBe("HGETALL ");
    for (const line of ["multi", 'set "a b" "\\xff"', 'get "a b"', "exec"]) await run(line);
    await expectText(log, '1) OK\n2) "\\xff"');
    await run("flushall");
    await press(page, "Cancel");
    await run("subscribe news");
    await expectText(log, "3) (integer) 1");
    await call("PUBLISH", "news", MARKUP);
    await expectText(log, "<script>alert(2)</script>");
    await press(page, "Disconnect");
    await expectText(log, "Disconnected.");
    await call("SETRANGE", "huge", `${65 * 1024 * 1024}`, "x");
    await run("get huge");
    await expectText(log, "larger than 64 MiB");
    await run("del huge");
    await run("get user:7");
    await expectText(log, '"{\\"id\\":7}"');
    await page.getByLabel("Command", { exact: true }).fill("set greeting hello e");
    await checkLayout(page, "commands");
  });

  test("pasted lines are separate commands, which are split as in redis-cli", async () => {
    await call("MSET", "tmp", "1", "keepme", "kept");
    const page = await open(cluster, "commands");
    const log = page.getByRole("log");
    await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
    const paste = async (text: string): Promise<void> => {
      await page.getByLabel("Command", { exact: true }).fill("");
      await page.evaluate(`navigator.clipboard.writeText(${JSON.stringify(text)})`);
      await page.keyboard.press("ControlOrMeta+V");
      await checkLayout(page, "pasted");
      await page.keyboard.press("Enter");
    };
    await paste("DEL tmp\r\nGET keepme\n");
    await expectText(log, /DEL tmp\s+\(integer\) 1\s+GET keepme\s+"kept"/);
    await paste('DEL keepme\nSET a "b');
    await expectText(log, "Nothing was run");
    await paste("PING\nFLUSHALL");
    await confirm(page, "Cancel");
    await paste("SELECT 1\nQUIT\nDEL keepme\nDEL keepme");
    await expectText(log, "The remaining 1 command was not run.");
    await paste(String.raw`RPUSH words name="John Doe" "it\'s"`);
    await expectText(log, "(integer) 2");
    expect([await call("LRANGE", "words", "0", "-1"), await call("GET", "keepme")]).toEqual([
      ["name=John Doe", "it's"],
      "kept",
    ]);
  });

  test("the load, hot keys, slow commands and clients of other nodes are shown", async () => {
    await call("CLIENT", "SETNAME", "checkout");
    await call("CONFIG", "SET", "slowlog-log-slower-than", "0");
    await call("GET", MARKUP);
    await call("CONFIG", "SET", "slowlog-log-slower-than", "10000000");
    const page = await open(cluster, "activity");
    let isLoading = true;
    const load = (async () => {
      while (isLoading) await Promise.all([call("INCR", "visits"), call("GET", "visits"), sleep(20)]);
    })();
    onTestFinished(() => {
      isLoading = false;
      return load;
    });
    await expectText(card(page, "Hot keys").locator("tbody tr").first(), /^visits/);
    await expectText(card(page, "Slow commands"), `GET ${JSON.stringify(MARKUP)}`);
    await expectText(card(page, "Slow commands"), /checkout\s+127\.0\.0\.1:\d+\s+node-2/);
    await expectText(card(page, "Clients"), /node-2\s+default\s+checkout/);
    const first = Math.floor(Number(await call("CLUSTER", "KEYSLOT", "visits")) / 128) * 128;
    await expectText(card(page, "Load by slot"), `Busiest now: slots ${first}–${first + 127}`);
    await checkLayout(page, "activity");
    await page.getByRole("img", { name: /Heat map/ }).press("ArrowDown");
    await expectText(card(page, "Load by slot"), new RegExp(`At [\\d:]+: slots ${first + 128}–`));
    await go(page, "Overview");
    await expectText(card(page, "Requests"), /All\s+[1-9]/);
    await expectText(card(page, "Latency"), /Median\s+[\d.]+ ms/);
    await call("SHERD.LASTBACKUP", `${Date.now() - 600_000}`);
    await expectText(page.locator(".tiles"), /Last backup\s+10 min ago/);
    await checkLayout(page, "overview");
  });

  test("the events of all nodes are shown as text, newest first, and by kind", async () => {
    for (let at = 0; at < 60; at += 1) await call("CONFIG", "SET", "slowlog-max-len", `${200 + at}`);
    await call("FUNCTION", "DELETE", MARKUP);
    await call("ACL", "SETUSER", "a<b>nn</b>", ">hidden", "~app:*", "+@read");
    for (let at = 0; at < 3; at += 1) await call("SWAPDB", "8", "9");
    const page = await open(cluster, "commands");
    await enter(page, "Command", "swapdb 10 11");
    await expectText(page.getByRole("log"), "OK");
    await go(page, "Events");
    const rows = card(page, "Events").locator("tbody tr").filter({ hasText: "127.0.0.1" });
    await expectText(rows.nth(0), /SWAPDB 10 11\s+done\s+default\s+127\.0\.0\.1:\d+\s+node-1/);
    await expectText(rows.nth(1), /SWAPDB 8 9\s+3 times since.*node-2/s);
    await expectText(rows.nth(2), "ACL SETUSER a<b>nn</b> >(redacted) ~app:* +@read");
    await expectText(rows.nth(3), /<script>alert.*Library not found\s+refused/s);
    expect(await page.locator(".event :is(b, img, script)").count()).toBe(0);
    await checkLayout(page, "events");
    await press(page, "Next");
    await expectText(card(page, "Events"), "slowlog-max-len 200");
    await page.getByLabel("Kind").selectOption("swapdb");
    await expect.poll(() => rows.count(), { timeout: 30_000 }).toBe(2);
  });
});

test("the overview shows the newest restorable time of a continuous backup", async () => {
  const cluster = await TestCluster.start({ nodes: 1, shards: 1 });
  const directory = mkdtempSync(join(tmpdir(), "sherd-archive-"));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  new TestArchive(cluster, directory).follow();
  const page = await open(cluster);
  await expectText(page.locator(".tiles"), /Restorable to\s+\d+ s ago/);
  await checkLayout(page, "restorable");
  await (await dial(cluster, "node-1")).call(["SHERD.LASTBACKUP", `${Date.now() - 600_000}`]);
  await expectText(page.locator(".tiles"), /Last backup[^]*Restorable to/);
  const topOf = async (label: string) => (await page.getByText(label, { exact: true }).boundingBox())!.y;
  expect(await topOf("Replica check"), "the eighth tile is not alone in its row").toBe(await topOf("Restorable to"));
  await checkLayout(page, "restorable-and-backup");
});
