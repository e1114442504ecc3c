import { expect, test } from "vitest";
import {
  areSettings,
  CLUSTER_SETTINGS,
  clusterSettingsOf,
  formatClusterSettings,
  parseClusterSetting,
} from "./settings.ts";

/** The fields that the last release decodes in a cluster map. */
const RELEASED = `atomicMultiKeyCommands orderedPipelines notifyKeyspaceEvents leadersFollowTraffic readLeases
  tableCompression replicaCheckInterval replicaCheckRate maxDataSize maxmemoryPolicy readOnly pagedScans respPortMode
  closeWhenCutOff replicaCopyRate`;

test("the last release knows every setting, so none needs a rule", () => {
  expect(Object.keys(CLUSTER_SETTINGS).sort()).toEqual(RELEASED.split(/\s+/).sort());
});

test("the text of each default is parsed into that default, which a map may hold", () => {
  const defaults = clusterSettingsOf({});
  const parsed = formatClusterSettings(defaults).map(([name, text]) => parseClusterSetting(name, text));
  expect(Object.assign({}, ...parsed)).toEqual(defaults);
  expect(areSettings(defaults)).toBe(true);
  for (const field of Object.keys(CLUSTER_SETTINGS)) expect(areSettings({ [field]: null }), field).toBe(false);
});
