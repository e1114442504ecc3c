import { expect, test } from "vitest";
import { LEVEL_NEWEST, LEVEL_SERVED_MIN } from "../core/base/index.ts";
import type { Node } from "../core/node/index.ts";
import { DirectoryLevels } from "../core/replication/cluster/index.ts";
import type { Store } from "../core/storage/store/index.ts";
import type { ThreadEngine } from "../platform/leveldb/index.ts";
import { controlCompression } from "./table-compression.ts";

test("no table is compressed while an old release may still open the directory", () => {
  const level = LEVEL_SERVED_MIN - 1;
  const levels = new DirectoryLevels({ directoryLevel: level, minPeerLevel: level, deadNodes: [] }, () => {});
  const [ticks, settings]: [(() => void)[], boolean[]] = [[], []];
  const node = { map: {}, onTick: (tick: () => void) => ticks.push(tick) } as unknown as Node;
  const engine = { setCompression: (isOn: boolean) => settings.push(isOn) } as unknown as ThreadEngine;
  controlCompression(node, levels, {} as Store, engine);
  levels.raise(LEVEL_NEWEST, []);
  for (const tick of ticks) tick();
  expect(settings).toEqual([false, true]);
});
