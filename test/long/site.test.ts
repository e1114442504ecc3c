/** The manual's site builds, finds what readers search for, and refuses dead links (needs npm and Debian's `chromium`). */

import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { extname, join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Page } from "playwright-core";
import { beforeAll, expect, onTestFinished, test } from "vitest";
import { checkLayout, expectText, launchChromium, openPage } from "../harness/browser.ts";
import { newDirectory } from "../harness/directory.ts";
import { type Run, run } from "../harness/external-programs.ts";

const root = fileURLToPath(new URL("../..", import.meta.url));
const site = join(root, "packages/site");
const env = {
  GITHUB_SERVER_URL: "https://git.invalid",
  GITHUB_REPOSITORY: "OWNER/NAME",
  GITHUB_SHA: "COMMIT",
  SITE_BASE_PATH: "/NAME",
  NODE_ENV: "production",
};
const TYPES: Record<string, string> = {
  ".html": "text/html",
  ".js": "text/javascript",
  ".css": "text/css",
  ".svg": "image/svg+xml",
};

beforeAll(async () => {
  const built = await run("bash", [join(root, ".ci/build-site")], { env });
  expect(built.code, built.output).toBe(0);
});

/** Serves a package's built site below a path, as GitHub Pages does, and opens its home page. */
async function open(directory: string): Promise<Page> {
  const server = createServer(({ url = "" }, response) => {
    const file = join(directory, "dist", url.slice(env.SITE_BASE_PATH.length).replace(/\/$/, "/index.html"));
    if (!url.startsWith(`${env.SITE_BASE_PATH}/`) || !existsSync(file)) response.writeHead(404).end();
    else response.writeHead(200, { "content-type": TYPES[extname(file)] ?? "" }).end(readFileSync(file));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const browser = await launchChromium();
  onTestFinished(async () => {
    await browser.close();
    server.close();
  });
  return openPage(browser, `http://127.0.0.1:${(server.address() as AddressInfo).port}${env.SITE_BASE_PATH}/`);
}

/** Builds the site of a repository that has only these pages. */
async function buildWith(pages: Record<string, string>): Promise<Run & { directory: string }> {
  const repository = newDirectory();
  const directory = join(repository, "packages/site");
  for (const name of [".vitepress", "package.json"])
    cpSync(join(site, name), join(directory, name), { recursive: true });
  symlinkSync(join(site, "node_modules"), join(directory, "node_modules"));
  symlinkSync(join(root, "packages/console"), join(repository, "packages/console"));
  mkdirSync(join(repository, "docs/inside"), { recursive: true });
  for (const [name, text] of Object.entries(pages)) writeFileSync(join(repository, "docs", name), text);
  return { ...(await run("npm", ["run", "build"], { cwd: directory, env })), directory };
}

async function search(page: Page, query: string): Promise<void> {
  await page.getByRole("button", { name: "Search" }).click();
  await page.getByRole("searchbox").fill(query);
}

test("the first result for a name is its definition", async () => {
  const page = await open(site);
  await checkLayout(page, "site-home");
  await expectText(page.locator("main"), /0 lost, 0 doubled.+relative rate.+Limits/s);
  for (const [query, target] of [
    ["JSON.SET", "use/commands.html#row:json-set"],
    ["ft.search", "use/commands.html#row:ft-search"],
    ["SET", "use/commands.html#row:set"],
    ["client kill", "use/commands.html#row:client-kill"],
    ["max-data-size", "run/configuration.html#row:max-data-size"],
    ["--wal-retention-mib", "run/configuration.html#row:walretentionmib"],
    ["--no-tls", "run/cli.html#row:--no-tls"],
    ["sherd_commands_total", "run/metrics.html#row:sherd_commands_total"],
    ["SHERD_DATA_OWNER", "run/errors.html#row:sherd_data_owner"],
    ["address already in use", "guide/runbook.html#a-node-is-down-or-not-ready"],
    ["change addresses", "guide/nodes.html#changing-addresses"],
  ] as const) {
    await search(page, query);
    const first = page.locator(".result").first();
    await expect.poll(() => first.getAttribute("href")).toBe(`/NAME/${target}`);
    await first.click();
    const found = page.locator(`[id="${target.split("#")[1]}"]`);
    await expect.poll(async () => Math.abs(((await found.boundingBox())?.y ?? 0) - 400)).toBeLessThan(400);
  }
});

test("text stays text, links work as on GitHub, and internals are not found", async () => {
  const text = "<bytes> {{ 1 + 1 }} user:100:name {tag}";
  const { code, output, directory } = await buildWith({
    "README.md": "# Manual\n\n## Start\n\n- [Design](inside/design.md)\n- [New](new.md)\n",
    "inside/design.md": "# Design\n\nIt counts bytes.\n",
    "new.md": `# New\n\n<!-- A comment. -->\n\n${text}\n\n## 2. \`A.B\` & c\n\n\`{{ a }}\` [up](#2-ab--c) [file](../packages/site/package.json)\n`,
  });
  expect(code, output).toBe(0);
  const page = await open(directory);
  await expectText(page.locator(".VPSidebar"), /\sStart\s+Design\s+New$/);
  await page.locator("main").getByRole("link", { name: "New" }).click();
  await expectText(page.locator("main"), "{{ a }} up file");
  expect(await page.locator("main p").first().innerText()).toBe(text);
  expect(await page.locator("main h2").getAttribute("id")).toBe("2-ab--c");
  expect(await page.getByRole("link", { name: "file" }).getAttribute("href")).toBe(
    "https://git.invalid/OWNER/NAME/blob/COMMIT/packages/site/package.json",
  );
  await search(page, "bytes");
  await expectText(page.locator(".results"), /^#\sNew$/);
});

test.each([
  ["[a](gone.md)", "gone.md, which does not exist"],
  ["[a](../gone.ts)", "gone.ts, which does not exist"],
  ["[a](README.md#gone)", "no such heading"],
  ["<!-- section: README.md#gone -->", "no such section"],
  ["![a](https://images.invalid/a.png)", "an image from another site"],
])("a page with %s fails the build", async (link, message) => {
  const built = await buildWith({ "README.md": "# Manual\n\n## Start\n\n- [A](a.md)\n", "a.md": `# A\n\n${link}\n` });
  expect(built).toMatchObject({ code: 1, output: expect.stringContaining(message) });
});

test("a page that the index does not list fails the build", async () => {
  const built = await buildWith({ "README.md": "# Manual\n", "a.md": "# A\n" });
  expect(built).toMatchObject({ code: 1, output: expect.stringMatching(/does not list \S+a\.md/) });
});
