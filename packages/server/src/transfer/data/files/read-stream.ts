import { createReadStream, type ReadStream } from "node:fs";

/**
 * Opens a file that the caller may begin to read later. An earlier error, which would otherwise end the process, stays
 * in the stream and is thrown by the first read.
 */
export const openReadStream = (path: string, chunkBytes: number): ReadStream =>
  createReadStream(path, { highWaterMark: chunkBytes }).on("error", () => {});
