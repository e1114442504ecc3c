/** The browser, the cluster and the steps that the console's tests share. */

import { RespConnection, type RespValue } from "@sherd/client";
import type { Browser, Locator, Page } from "playwright-core";
import { afterAll, beforeAll } from "vitest";
import { launchChromium, openPage } from "./browser.ts";
import { TestCluster, type TestClusterOptions } from "./cluster.ts";

export const MARKUP = '<img src=x onerror="alert(1)"><script>alert(2)</script>';

let browser: Browser;

/** Keeps a browser open for the tests of the calling file. */
export function useBrowser(): void {
  beforeAll(async () => {
    browser = await launchChromium();
  });
  afterAll(() => browser.close());
}

export const blankPage = (): Promise<Page> => browser.newPage();
export const openUrl = (url: string): Promise<Page> => openPage(browser, url);
export const open = (cluster: TestCluster, view = "", name = "node-1"): Promise<Page> =>
  openUrl(`http://127.0.0.1:${cluster.node(name).httpPort}/#/${view}`);
export const card = (page: Page, name: string): Locator => page.getByRole("region", { name, exact: true });
export const press = (page: Page, name: string): Promise<void> =>
  page.getByRole("button", { name, exact: true }).click();
export const go = (page: Page, name: string): Promise<void> => page.getByRole("link", { name, exact: true }).click();

/** Fills in the open dialog and confirms it. */
export async function submit(page: Page, action: string, fields: Readonly<Record<string, string>> = {}): Promise<void> {
  const dialog = page.getByRole("dialog");
  for (const [label, text] of Object.entries(fields)) await dialog.getByLabel(label, { exact: true }).fill(text);
  await dialog.getByRole("button", { name: action, exact: true }).click();
}

export async function confirm(...args: Parameters<typeof submit>): Promise<void> {
  await submit(...args);
  await args[0].getByRole("dialog").waitFor({ state: "detached" });
}

export async function enter(page: Page, label: string, text: string): Promise<void> {
  await page.getByLabel(label, { exact: true }).fill(text);
  await page.keyboard.press("Enter");
}

const decoded = (reply: RespValue): unknown =>
  reply instanceof Uint8Array
    ? Buffer.from(reply).toString("latin1")
    : Array.isArray(reply)
      ? reply.map(decoded)
      : reply;

/** Runs a command, and decodes the strings of its reply as latin1. */
export type Call = (...command: (string | Uint8Array)[]) => Promise<unknown>;

export const callerOf =
  (client: RespConnection): Call =>
  async (...command) =>
    decoded(await client.call(command));

/**
 * Starts a cluster for the tests of a suite, with the keys `user:0` to `user:249`. With several nodes, `call` uses
 * another node than the page.
 */
export function shareCluster(onStart: (cluster: TestCluster) => void, options: TestClusterOptions = {}): Call {
  let cluster: TestCluster;
  let client: RespConnection;
  const call: Call = (...command) => callerOf(client)(...command);
  beforeAll(async () => {
    cluster = await TestCluster.shared(options);
    onStart(cluster);
    const { respPort: port } = cluster.node(options.nodes === 1 ? "node-1" : "node-2");
    client = await RespConnection.open({ host: "127.0.0.1", port });
    await Promise.all(Array.from({ length: 250 }, (_, at) => call("SET", `user:${at}`, `{"id":${at}}`)));
  });
  afterAll(async () => {
    client.destroy();
    await cluster.dispose();
  });
  return call;
}
