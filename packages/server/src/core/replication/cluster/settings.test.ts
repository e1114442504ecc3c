import { expect, test } from "vitest";
import { LEVEL_3, LEVEL_4, LEVEL_7, type Level, rulesAt } from "../../base/index.ts";
import {
  areSettings,
  CLUSTER_SETTINGS,
  clusterSettingsOf,
  formatClusterSettings,
  parseClusterSetting,
  storableSettings,
} from "./settings.ts";

/** The fields that each release added to its decoder of the cluster map. This list is frozen. */
const RELEASED = {
  3: "atomicMultiKeyCommands orderedPipelines notifyKeyspaceEvents leadersFollowTraffic readLeases",
  4: "tableCompression replicaCheckInterval replicaCheckRate maxDataSize maxmemoryPolicy",
  5: "",
  6: "readOnly",
  7: "pagedScans respPortMode closeWhenCutOff replicaCopyRate",
  8: "",
  9: "",
};

test.each(Object.keys(RELEASED).map(Number))("at level %i, exactly the settings of its release are stored", (level) => {
  const known = Object.entries(RELEASED).flatMap(
    ([first, fields]) => (Number(first) <= level && fields.match(/\w+/g)) || [],
  );
  const stored = Object.entries(clusterSettingsOf({})).flatMap(([field, value]) => {
    const result = storableSettings({ [field]: value }, rulesAt(level as Level));
    return typeof result === "string" ? [] : Object.keys(result);
  });
  expect(stored.sort()).toEqual(known.sort());
});

test("a refusal names the setting or the value that needs a higher level", () => {
  expect(storableSettings({ readLeases: true, maxDataSize: 0 }, rulesAt(LEVEL_3))).toEqual({ readLeases: true });
  expect(storableSettings({ maxDataSize: 1 }, rulesAt(LEVEL_3))).toBe("`max-data-size` needs format level 4.");
  const bySlot = { orderedPipelines: "slot" } as const;
  expect(storableSettings(bySlot, rulesAt(LEVEL_4))).toBe("`ordered-pipelines slot` needs format level 5.");
  expect(storableSettings(bySlot, rulesAt(LEVEL_7))).toEqual(bySlot);
});

test("the text of each default is parsed into that default, which a map may hold", () => {
  const defaults = clusterSettingsOf({});
  const parsed = formatClusterSettings(defaults).map(([name, text]) => parseClusterSetting(name, text));
  expect(Object.assign({}, ...parsed)).toEqual(defaults);
  expect(areSettings(defaults)).toBe(true);
  for (const field of Object.keys(CLUSTER_SETTINGS)) expect(areSettings({ [field]: null }), field).toBe(false);
});
