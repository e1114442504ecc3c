/** The console lists the indexes and runs queries (needs Debian's `chromium`). */

import type { Page } from "playwright-core";
import { expect, onTestFinished, test } from "vitest";
import { checkLayout, expectText } from "../harness/browser.ts";
import type { TestCluster } from "../harness/cluster.ts";
import { card, enter, go, MARKUP, open, press, shareCluster, useBrowser } from "../harness/console.ts";

useBrowser();

let cluster: TestCluster;
const call = shareCluster(
  (started) => {
    cluster = started;
  },
  { nodes: 1, shards: 2 },
);

const send = (line: string): Promise<unknown> => call(...line.split(" "));
const keysIn = (page: Page): Promise<string[]> => card(page, "Query").getByRole("link").allInnerTexts();

test("indexes are listed with their failures, and the pages of a query lead to the keys", async () => {
  const page = await open(cluster, "search");
  await expectText(card(page, "Indexes"), "No indexes");
  const vector = "embedding VECTOR FLAT 6 TYPE FLOAT32 DIM 6 DISTANCE_METRIC COSINE";
  await send(`FT.CREATE notes PREFIX 1 note: SCHEMA body TEXT topic TAG year NUMERIC SORTABLE ${vector}`);
  await send("FT.ALIASADD live notes");
  const embedding = new Uint8Array(Float32Array.of(0.25, -1, 0.1, 2, 3, 4).buffer);
  for (let at = 0; at < 60; at += 1) {
    const fields = ["body", `Café number ${at} opens early`, "topic", at < 30 ? "a-b" : "c", "year", `${1990 + at}`];
    await call("HSET", `note:${at}`, ...fields, "embedding", embedding);
  }
  await send("HSET note:bad year soon");
  await send("FT.SEARCH notes *");
  await press(page, "Refresh");
  await expectText(card(page, "Indexes"), /notes\s+hash note:\*\s+60\s.*\s1\s+ready/s);
  await go(page, "notes");
  await expectText(card(page, "Schema"), /alias: live.*note:bad: Invalid numeric.*year\s+NUMERIC\s+SORTABLE/s);
  await expectText(card(page, "Query"), /\[0\.25, -1, 0\.1, 2, … 6 numbers\].*1–25 of 60/s);
  await enter(page, "Query text", "café @topic:{a\\-b}");
  await expectText(card(page, "Query"), "1–25 of 30");
  await checkLayout(page, "search");
  const first = await keysIn(page);
  await press(page, "Next");
  await expectText(card(page, "Query"), "26–30 of 30");
  expect(new Set([...first, ...(await keysIn(page))]).size).toBe(30);
  await enter(page, "Query text", "@year:[");
  await expectText(card(page, "Query").getByRole("alert"), "Syntax error");
  await enter(page, "Query text", "@year:[1997 1997]");
  await expectText(card(page, "Query"), "1–1 of 1");
  await go(page, "note:7");
  await expectText(card(page, "Value"), "Café number 7");
  await page.goBack();
  await expectText(card(page, "Query"), "1–1 of 1");
});

test("names and values stay text, also in a read-only cluster", async () => {
  const [index, key] = [Buffer.from(`${MARKUP}\xff&`, "latin1"), Buffer.from(`odd:${MARKUP}\xfe`, "latin1")];
  await call("FT.CREATE", index, "ON", "JSON", "PREFIX", "1", "odd:", "SCHEMA", "$.t", "AS", `>${MARKUP}`, "TAG");
  await call("JSON.SET", key, "$", JSON.stringify({ t: MARKUP }));
  await send("CONFIG SET read-only yes");
  onTestFinished(async () => void (await send("CONFIG SET read-only no")));
  const page = await open(cluster, "search");
  await go(page, `${MARKUP}\\xff&`);
  await expectText(card(page, "Query"), `@>${MARKUP}\nodd:${MARKUP}\\xfe\t${MARKUP}`);
  expect(await page.locator("main img, main script").count()).toBe(0);
  await checkLayout(page, "search-markup");
  await go(page, `odd:${MARKUP}\\xfe`);
  await expectText(page.getByRole("group", { name: "Document" }), "<script>");
});

test("a result shows all tags of an array", async () => {
  await send("FT.CREATE posts ON JSON PREFIX 1 post: SCHEMA $.tags[*] AS tags TAG $.by[*].name AS names TAG");
  await send('JSON.SET post:1 $ {"tags":["red","green"],"by":[{"name":"ann"},{"name":"bob"}]}');
  const page = await open(cluster, "search?index=posts");
  await expectText(card(page, "Query"), '["red","green"]\t["ann","bob"]');
});

test("a user searches only the indexes whose keys it may read", async () => {
  for (const name of ["public", "secret"]) {
    await send(`FT.CREATE ${name} PREFIX 1 ${name}: SCHEMA ${name}Field TAG`);
    await send(`HSET ${name}:1 ${name}Field ${name}Value`);
  }
  await send("ACL SETUSER reader on >pass %R~public:* +@read");
  const page = await open(cluster, "search?index=secret");
  await expectText(card(page, "Query"), "secretValue");
  await press(page, "Sign in");
  await page.getByLabel("User").fill("reader");
  await enter(page, "Password", "pass");
  await expectText(card(page, "Schema"), "NOPERM");
  await expectText(card(page, "Indexes"), /secret[\s–]+no access/);
  expect(await page.locator("main").innerText()).not.toMatch(/secret(:|Field|Value)/);
  await go(page, "public");
  await expectText(card(page, "Query"), "publicValue");
});

test("a build shows its progress, and its query runs when it ends", async () => {
  await send("FT.CREATE slow PREFIX 1 slow: SCHEMA t TAG");
  await send("HSET slow:1 t done");
  const page = await open(cluster);
  // No real build lasts for a known time, so the replies of FT.INFO are changed on their way.
  let isBuilding = true;
  await page.routeWebSocket(/resp$/, (socket) => {
    socket.connectToServer().onMessage((message) => {
      const building = "indexing\r\n:1\r\n$15\r\npercent_indexed\r\n$4\r\n0.25";
      const text = message.toString("latin1");
      const ready = /indexing\r\n:0\r\n\$15\r\npercent_indexed\r\n\$1\r\n1/g;
      socket.send(
        isBuilding
          ? Buffer.from(
              text.replace(ready, () => building),
              "latin1",
            )
          : message,
      );
    });
  });
  await page.goto(`${page.url()}search?index=slow`);
  await page.reload();
  for (const name of ["Indexes", "Schema"]) await expectText(card(page, name), "building, 25%");
  isBuilding = false;
  await expectText(card(page, "Query"), "done");
  await expect.poll(() => card(page, "Indexes").innerText(), { timeout: 30_000 }).not.toContain("building");
});
