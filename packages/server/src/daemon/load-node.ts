import { mkdirSync } from "node:fs";
import { LOG_SEGMENT_BYTES, segmentPath } from "../core/storage/wal/index.ts";
import { writeZerosAtOnce } from "../platform/disk/index.ts";
import { dataPaths } from "./identity.ts";
import type { NodeConfig, StartNode } from "./node-config.ts";

/** Loads the node's code and starts it. At a first start, the disk meanwhile fills the first file of the WAL. */
export const loadAndStartNode: StartNode = async (config) => {
  const filling = config.bootCounter === 1 ? fillFirstSegment(config) : undefined;
  const { startNode } = await import("./compose.ts");
  await filling;
  return await startNode(config);
};

/** The WAL syncs and uses this file if it is complete, and deletes it otherwise, as after a crash. */
async function fillFirstSegment({ dataDirectory, logger }: NodeConfig): Promise<void> {
  const { log } = dataPaths(dataDirectory);
  try {
    mkdirSync(log, { recursive: true });
    await writeZerosAtOnce(segmentPath(log, 1), LOG_SEGMENT_BYTES);
  } catch (error) {
    // The file exists, or the file system has no direct writes. The WAL meets any other error again, and reports it.
    logger.debug({ err: error }, "the first segment file was not filled ahead");
  }
}
