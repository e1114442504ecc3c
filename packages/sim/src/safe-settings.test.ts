import { type ClusterSettings, clusterSettingsOf, SAFE_SETTINGS } from "sherd/core/replication/cluster";
import { expect, test } from "vitest";
import { Harness } from "./harness.ts";
import type { SimHost } from "./node/index.ts";
import { Scenario } from "./testing/scenario.ts";
import { LAST_RELEASE_DIRECTORY } from "./upgrade.ts";
import { World } from "./world/index.ts";

const settingsOf = ({ node }: SimHost) => clusterSettingsOf(node?.map ?? {});

test("a new cluster without the settings of a preset has the safe ones when its first node is ready", () => {
  const scenario = new Harness(new World(1n), {});
  scenario.cluster.start();
  const ready = () => scenario.hosts.find(({ node }) => node?.inspect().ready === true);
  scenario.waitUntil("a ready node", () => ready() !== undefined);
  expect(settingsOf(ready() as SimHost)).toMatchObject(SAFE_SETTINGS);
});

test.each(Object.keys(SAFE_SETTINGS))("an upgrade turns on the safe settings, but keeps the choice of %s", (field) => {
  const scenario = new Scenario(2n, { newDirectoryLevels: LAST_RELEASE_DIRECTORY });
  const [host] = scenario.hosts as [SimHost];
  scenario.waitUntil("the bootstrap", () => scenario.hosts.every(({ node }) => node?.inspect().ready === true));
  const chosen: Partial<ClusterSettings> = { [field]: false };
  let reply: unknown;
  host.process?.run(() => host.node?.changeSettings(chosen, (given) => (reply = given)));
  scenario.waitUntil("the change", () => reply !== undefined);
  scenario.runFor(2_000);
  expect(settingsOf(host)).toMatchObject({ closeWhenCutOff: false, pagedScans: false });

  scenario.recovery.awaitNewestLevel(undefined);
  for (const one of scenario.hosts) expect(settingsOf(one)).toMatchObject({ ...SAFE_SETTINGS, ...chosen });
});
