import { expect, test } from "vitest";
import { clusterSettingsOf, formatClusterSettings, PRESET_SETTINGS } from "../../core/replication/cluster/index.ts";
import type { Store } from "../data/index.ts";
import { beginSettings, differing, settingsIn } from "./settings.ts";

test.each([0, 500, 1_000, 2_000])("no ceiling applies to the keys of a backup whose ceiling is %i", async (bytes) => {
  let ceiling = "1000";
  const call: Store["call"] = async (_key, args) => {
    if (args[1] === "GET") return [Buffer.from("max-data-size"), Buffer.from(ceiling)];
    if (args.includes("max-data-size")) ceiling = args[args.indexOf("max-data-size") + 1] as string;
    return "OK";
  };
  const settings = clusterSettingsOf({ settings: { maxDataSize: bytes } });
  const afterKeys = await beginSettings({ name: "target", call }, settings, () => {});
  expect(ceiling).toBe("0");
  await afterKeys();
  expect(ceiling).toBe(String(bytes));
});

test("the backup of a read-only cluster does not make its target read-only", () => {
  const settings = clusterSettingsOf({ settings: { readOnly: true, maxDataSize: 500 } });
  expect(differing(settings, settingsIn([]))).toEqual([["max-data-size", "500"]]);
});

test("a backup brings the mode of its preset, but one without a stored mode keeps the target's", () => {
  const [plain, preset] = [clusterSettingsOf({}), clusterSettingsOf({ settings: PRESET_SETTINGS.redis })];
  expect(differing(preset, formatClusterSettings(plain))).toContainEqual(["resp-port-mode", "single"]);
  expect(Object.fromEntries(differing(plain, formatClusterSettings(preset)))).toEqual({
    "ordered-pipelines": "no",
    "paged-scans": "no",
  });
});
