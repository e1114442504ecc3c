/** The console lists what is missing for production (needs root and Debian's `chromium`). */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { TestAuthority } from "../../packages/server/src/platform/tls/testing/authority.ts";
import { CHROMIUM, checkLayout, expectText, launchChromium, openPage } from "../harness/browser.ts";
import { card } from "../harness/console.ts";
import { ExposedCluster, HOSTS } from "../harness/exposed-cluster.ts";
import { flagsOf } from "../harness/tls-cluster.ts";

test("the overview shows the missing items, and follows changes", async (context) => {
  const cluster = await ExposedCluster.create(context);
  const files = await (await TestAuthority.create()).issue("node", { hosts: [HOSTS.a] });
  await cluster.start(() => [...flagsOf(files), "--tls-client-auth", "no", "--insecure"]);
  const wrapper = join(cluster.directory, "chromium");
  writeFileSync(wrapper, `#!/bin/sh\nexec ${cluster.runner.join(" ")} "${CHROMIUM}" "$@"\n`, { mode: 0o755 });
  const browser = await launchChromium(wrapper);
  context.onTestFinished(() => browser.close());
  const page = await openPage(browser, `https://${HOSTS.a}:7080/`);
  const missing = card(page, "Missing for production");
  await expectText(missing, /default >PASSWORD.*A backup.*"begun": true.*certificate of b \(10.0.0.2\)/s);
  await checkLayout(page, "production");

  cluster.writeFile({ begun: true });
  await expect.poll(() => missing.innerText(), { timeout: 30_000 }).not.toContain("begun");
});
