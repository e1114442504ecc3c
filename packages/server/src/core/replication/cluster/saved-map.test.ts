import { expect, test } from "vitest";
import { clusterId, utf8 } from "../../base/index.ts";
import { decodeMap, emptyMap, encodeMap } from "./map.ts";
import { SavedMap } from "./saved-map.ts";
import type { ClusterMap } from "./types.ts";

const PLAN = emptyMap(clusterId("ab".repeat(20)));
const mapOf = (version: number, lastBackupAtMs: number) => ({ ...PLAN, version, slotlessShards: [], lastBackupAtMs });

function fileOf(map: ClusterMap): Uint8Array {
  let file: Uint8Array = new Uint8Array(0);
  new SavedMap({ readFile: () => undefined, writeFile: (_, bytes) => void (file = bytes) }).onMap(map);
  return file;
}
const startFrom = (file: Uint8Array) => new SavedMap({ readFile: () => file, writeFile() {} }).startFrom(PLAN);

test("a file that begins as one version and ends as another is refused, wherever the two meet", () => {
  const [older, newer] = [fileOf(mapOf(7, 1_000)), fileOf(mapOf(8, 2_000))];
  let mixed = 0;
  for (let at = 1; at < older.length; at += 1)
    for (const [head, tail] of [
      [older, newer],
      [newer, older],
    ] as const) {
      const file = Uint8Array.of(...head.subarray(0, at), ...tail.subarray(at));
      if ([older, newer].some((whole) => utf8(whole) === utf8(file))) continue;
      mixed += 1;
      expect(() => startFrom(file), utf8(file)).toThrow("does not match its checksum");
    }
  expect(mixed).toBeGreaterThan(50);
  expect(startFrom(newer).version).toBe(8);
});

test("the file is the same map with and without its checksum, so that older releases and this one read each other's", () => {
  const map = mapOf(7, 1_000);
  expect(startFrom(encodeMap(map))).toEqual(startFrom(fileOf(map)));
  expect(encodeMap(decodeMap(fileOf(map), "a test"))).toEqual(encodeMap(map));
});
