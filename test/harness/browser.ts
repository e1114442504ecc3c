import { existsSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { type Browser, chromium, type Locator, type Page } from "playwright-core";
import { expect, onTestFinished } from "vitest";

export const CHROMIUM: string = process.env["SHERD_CHROMIUM"] ?? "/usr/bin/chromium";
const SCREENSHOTS = process.env["SHERD_SCREENSHOTS"];
const WIDE = { width: 1280, height: 800 };
const NARROW = { width: 390, height: 780 };
const WAIT_MS = 30_000;

export function launchChromium(executablePath: string = CHROMIUM): Promise<Browser> {
  if (!existsSync(CHROMIUM))
    throw new Error(`${CHROMIUM} is missing: install Debian's chromium, or set SHERD_CHROMIUM.`);
  return chromium.launch({ executablePath, args: ["--disable-background-networking"] });
}

/**
 * Opens a page for the current test. The test fails if the page throws, violates its content security policy, opens a
 * dialog of the browser, or requests anything from another origin.
 */
export async function openPage(browser: Browser, url: string): Promise<Page> {
  const page = await browser.newPage({ viewport: WIDE, ignoreHTTPSErrors: true });
  const faults: string[] = [];
  page.setDefaultTimeout(WAIT_MS);
  page.on("pageerror", (error) => faults.push(`${error.stack}`));
  page.on("dialog", (dialog) => faults.push(`a dialog: ${dialog.message()}`));
  page.on("console", (message) => /Content Security|Trusted/i.test(message.text()) && faults.push(message.text()));
  page.on("request", (request) => new URL(request.url()).origin !== new URL(url).origin && faults.push(request.url()));
  onTestFinished(async ({ task }) => {
    if (task.result?.state === "fail") console.error(await page.locator("body").innerText());
    await page.close();
    expect(faults).toEqual([]);
  });
  await page.goto(url);
  return page;
}

/** Waits until the element's text matches. */
export async function expectText(locator: Locator, expected: string | RegExp): Promise<void> {
  await expect.poll(() => locator.innerText(), { timeout: WAIT_MS }).toMatch(expected);
}

/** Checks that the page fits a narrow window. If SHERD_SCREENSHOTS is set, saves it in light, in dark and narrow. */
export async function checkLayout(page: Page, name: string): Promise<void> {
  const save = async (variant: string): Promise<void> => {
    if (SCREENSHOTS === undefined) return;
    mkdirSync(SCREENSHOTS, { recursive: true });
    await page.screenshot({ path: join(SCREENSHOTS, `${name}-${variant}.png`), fullPage: true, caret: "initial" });
  };
  await save("light");
  await page.emulateMedia({ colorScheme: "dark" });
  await save("dark");
  await page.emulateMedia({ colorScheme: "light" });
  await page.setViewportSize(NARROW);
  await expect.poll(() => page.evaluate("document.documentElement.scrollWidth")).toBe(NARROW.width);
  await save("narrow");
  await page.setViewportSize(WIDE);
}
