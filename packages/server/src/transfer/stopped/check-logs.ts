import { describeStop } from "./omitted-writes.ts";
import { nameOfGroup, withScratchStores } from "./replay.ts";
import type { ReplayedShard } from "./replayed-shard.ts";

/** Applies a stopped node's log to a scratch store, and describes each replica that would not get to its end. */
export async function checkLogs(directory: string): Promise<string[]> {
  const { result, close } = await withScratchStores([directory], async ({ all, map }) => {
    const problems: string[] = [];
    for (const [group, shard] of all) {
      await shard.replay(() => false);
      const problem = problemOf(shard) ?? shard.replica.node.lostFrames;
      if (problem !== undefined) problems.push(`${nameOfGroup(map, group)}: ${problem}`);
    }
    return problems;
  });
  await close();
  return result;
}

function problemOf(shard: ReplayedShard): string | undefined {
  if (shard.stop !== undefined) return describeStop(shard, shard.stop);
  const [recorded] = shard.recordedFailures;
  if (shard.problem !== undefined || recorded === undefined) return shard.problem;
  const cause = `has stopped the replica (${recorded.error}), but this release can apply it. Start the node, and run \`sherd cluster resume\` if the shard stays stopped`;
  return describeStop(shard, { lsn: recorded.lsn, cause });
}
