import { expect, test } from "vitest";
import { clusterSettingsOf, formatClusterSettings, PRESET_SETTINGS } from "../../core/replication/cluster/index.ts";
import type { Store } from "../data/index.ts";
import { beginSettings, differing, settingsIn, unusualSettings } from "./settings.ts";

test.each([0, 500, 1_000, 2_000, undefined])(
  "no ceiling applies to the keys of a backup whose ceiling is %s",
  async (bytes) => {
    let ceiling = "1000";
    const call: Store["call"] = async (_key, args) => {
      if (args[1] === "GET") return [Buffer.from("max-data-size"), Buffer.from(ceiling)];
      if (args.includes("max-data-size")) ceiling = args[args.indexOf("max-data-size") + 1] as string;
      return "OK";
    };
    const afterKeys = await beginSettings(
      { name: "target", call },
      bytes === undefined ? {} : { maxDataSize: bytes },
      () => {},
    );
    expect(ceiling).toBe("0");
    await afterKeys();
    expect(ceiling).toBe(String(bytes ?? 1_000));
  },
);

test("the backup of a read-only cluster does not make its target read-only", () => {
  expect(differing({ readOnly: true, maxDataSize: 500 }, settingsIn([]))).toEqual([["max-data-size", "500"]]);
});

const OF_TARGET = formatClusterSettings(clusterSettingsOf({ settings: PRESET_SETTINGS.redis }));

test("a setting that was never set changes nothing in the target, and is not reported", () => {
  expect([differing({}, OF_TARGET), unusualSettings({ settings: {} })]).toEqual([[], []]);
});

test("a backup brings the settings that its preset or an operator has set", () => {
  expect(differing(PRESET_SETTINGS.redis, settingsIn([]))).toContainEqual(["resp-port-mode", "single"]);
  expect(Object.fromEntries(differing({ pagedScans: false, closeWhenCutOff: false }, OF_TARGET))).toEqual({
    "paged-scans": "no",
    "close-when-cut-off": "no",
  });
});

test("the target's own ceiling is not set again if it would evict the restored keys", async () => {
  const values = new Map([
    ["max-data-size", "1000"],
    ["maxmemory-policy", "allkeys-lru"],
  ]);
  const call: Store["call"] = async (_key, [name, action, setting, value]) => {
    if (name === "INFO") return "data_size:5000\r\n";
    if (action === "GET") return [...values].flat().map((text) => Buffer.from(text));
    values.set(setting as string, value as string);
    return "OK";
  };
  const afterKeys = await beginSettings({ name: "target", call }, {}, () => {});
  await expect(afterKeys()).rejects.toThrow("would evict keys");
  expect(values.get("max-data-size")).toBe("0");
}, 30_000);
