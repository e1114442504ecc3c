import { isServedLevel } from "../core/base/index.ts";
import { type FullCompactionControl, isCompacting } from "../core/env/index.ts";
import type { Node } from "../core/node/index.ts";
import { clusterSettingsOf, type DirectoryLevels } from "../core/replication/cluster/index.ts";
import type { Store } from "../core/storage/store/index.ts";
import type { ThreadEngine } from "../platform/leveldb/index.ts";

/** Keeps the engine's compression in line with the format level and the cluster's setting. Returns SHERD.COMPACT's hook. */
export function controlCompression(
  node: Node,
  levels: DirectoryLevels,
  store: Store,
  engine: ThreadEngine,
): FullCompactionControl {
  const update = (): undefined => {
    // A directory of a lower level must stay readable for its release, which may not know compressed blocks.
    const isAllowed = isServedLevel(levels.recorded.directoryLevel);
    engine.setCompression(isAllowed && clusterSettingsOf(node.map).tableCompression);
  };
  update();
  node.onTick(update);
  return (action, done) => {
    if (action !== "start") return engine.controlFullCompaction(action, done);
    update();
    engine.controlFullCompaction("status", (status) => {
      if (isCompacting(status)) return done(status);
      // Recent deletions free space only when they are in SSTables.
      store.flushToTables(() => engine.controlFullCompaction("start", done));
    });
  };
}
