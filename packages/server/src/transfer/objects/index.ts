/**
 * objects: named, immutable byte strings in a directory (`directory.ts`) or in an S3 bucket (`s3.ts`), behind one
 * interface (`types.ts`).
 *
 * Invariants
 * - A reader sees an object completely or not at all.
 * - Of several processes that `create` one name with different contents, at most one succeeds.
 * - The AWS SDK is loaded only when an `s3://` location is opened.
 *
 * This module does not know what the objects contain.
 */
export { isDirectoryStore } from "./directory.ts";
export { isObjectUrl, openBucket, openObjectStore, parseObjectUrl } from "./open.ts";
export type { S3Store } from "./s3.ts";
export type { ObjectStore } from "./types.ts";
