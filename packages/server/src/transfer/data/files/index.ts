import { isObjectUrl } from "../../objects/index.ts";
import { LOCAL_FILES } from "./local.ts";
import { S3_FILES } from "./s3.ts";
import type { Files } from "./types.ts";

export const filesAt = (path: string): Files => (isObjectUrl(path) ? S3_FILES : LOCAL_FILES);

/** Unlike `existsSync`, this does not take an I/O error for a missing file. */
export const exists = async (path: string): Promise<boolean> => (await filesAt(path).sizeOf(path)) !== undefined;
export { openReadStream } from "./read-stream.ts";
