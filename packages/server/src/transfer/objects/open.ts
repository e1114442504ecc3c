import { SherdError } from "../../core/base/index.ts";
import { DirectoryStore } from "./directory.ts";
import type { S3Store } from "./s3.ts";
import type { ObjectStore } from "./types.ts";

export const isObjectUrl = (location: string): boolean => /^s3:\/\//i.test(location);

/** As in the AWS command line, the key is taken literally and is not percent-decoded. */
export function parseObjectUrl(url: string): { readonly bucket: string; readonly key: string } {
  const [, bucket, key = ""] = /^s3:\/\/([a-z\d][\w.-]*)(?:\/(.*))?$/i.exec(url) ?? [];
  const advice = "Set the endpoint and the credentials in the environment (docs/run/object-storage.md).";
  // The message leaves out the URL, which may contain a secret.
  if (bucket === undefined)
    throw new SherdError("SHERD_CONFIG_INVALID", "A storage URL must have the form s3://BUCKET/PATH.", { advice });
  if (/\/(\/|\.\.?(\/|$))/.test(`/${key}`))
    throw new SherdError("SHERD_CONFIG_INVALID", `The path of ${url} has a part that is empty, "." or "..".`, {
      advice: "Remove that part, because stores differ in how they treat it.",
    });
  return { bucket, key };
}

/** `prefix` is empty or ends in `/`. */
export async function openBucket(bucket: string, prefix = ""): Promise<S3Store> {
  const [s3, { S3Requests }] = await Promise.all([import("./s3.ts"), import("./s3-requests.ts")]);
  return new s3.S3Store(await S3Requests.open(), bucket, prefix);
}

/** Opens a directory or an `s3://` URL. It neither checks nor creates anything there. */
export async function openObjectStore(location: string): Promise<ObjectStore> {
  if (!isObjectUrl(location)) return new DirectoryStore(location);
  const { bucket, key } = parseObjectUrl(location);
  return openBucket(bucket, key.replace(/[^/]$/, "$&/"));
}
