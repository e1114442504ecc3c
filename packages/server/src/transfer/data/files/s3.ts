import { basename } from "node:path";
import { PassThrough, Writable } from "node:stream";
import { SherdError } from "../../../core/base/index.ts";
import { openBucket, parseObjectUrl, type S3Store } from "../../objects/index.ts";
import { keepingOnFailure } from "./file-errors.ts";
import { temporaryNameOf } from "./temporary-name.ts";
import type { Files } from "./types.ts";

/** These stay open, because an idle connection does not keep the process alive. */
const buckets = new Map<string, Promise<S3Store>>();

function bucketOf(url: string): Promise<S3Store> {
  const { bucket } = parseObjectUrl(url);
  const store = buckets.get(bucket) ?? openBucket(bucket);
  buckets.set(bucket, store);
  return store;
}

function keyOf(url: string): string {
  const { key } = parseObjectUrl(url);
  if (key !== "" && !key.endsWith("/")) return key;
  throw new SherdError("SHERD_EXPORT_FILE", `${url} names a folder.`, { advice: "Add the name of an object." });
}

/** Returns a stream into a new object, which appears only when `complete` is called. */
function startUpload(store: S3Store, key: string) {
  const content = new PassThrough();
  const stored = store.put(key, content);
  let failure: Error | undefined;
  let waiting: ((error?: Error) => void) | undefined;
  const answer = (): void => {
    const done = waiting;
    waiting = undefined;
    done?.(failure);
  };
  // A failed upload destroys `content`, which then leaves a write unanswered or answers it without the cause.
  const settled = stored.catch((error: Error) => {
    failure = error;
    answer();
  });
  const output = new Writable({
    write(bytes: Buffer, _encoding, done) {
      waiting = done;
      if (failure !== undefined) return answer();
      // The caller may reuse its buffer once the write is answered.
      content.write(Buffer.from(bytes), (error) => void (error || answer()));
    },
  });
  return {
    output,
    complete(): Promise<void> {
      output.end(() => content.end());
      return stored;
    },
    abort(): Promise<void> {
      content.destroy();
      return settled;
    },
  };
}

export const S3_FILES: Files = {
  pathIn: (directory, name) => `${directory.replace(/\/$/, "")}/${name}`,
  sizeOf: async (url) => (await bucketOf(url)).sizeOf(keyOf(url)),
  writeText: async (url, text) => (await bucketOf(url)).put(keyOf(url), Buffer.from(text)),
  keepAs: async (url, kept) => (await bucketOf(url)).copy(keyOf(url), keyOf(kept)),

  async list(directory, names, beforeMs = Number.POSITIVE_INFINITY) {
    const folder = S3_FILES.pathIn(directory, "");
    const urls: string[] = [];
    for await (const { name, modifiedMs } of (await bucketOf(folder)).list(parseObjectUrl(folder).key))
      if (names.test(basename(name)) && modifiedMs < beforeMs) urls.push(folder + basename(name));
    return urls;
  },

  async *read(url) {
    for await (const bytes of (await bucketOf(url)).read(keyOf(url)))
      yield Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  },

  /** An upload is atomic, but its name is fixed at its start. Only a new object is sure to get the requested name. */
  async begin(target) {
    const isNew = (await S3_FILES.sizeOf(target)) === undefined;
    const uploaded = isNew ? target : temporaryNameOf(target);
    const upload = startUpload(await bucketOf(target), keyOf(uploaded));
    let isKept = false;
    return {
      target,
      output: upload.output,
      finish: async () => (isNew ? undefined : upload.complete()),
      async publish(final) {
        isKept = true;
        if (!isNew) return keepingOnFailure(uploaded, () => S3_FILES.rename(uploaded, final));
        if (final === target) return upload.complete();
        throw new SherdError("SHERD_EXPORT_FILE", `Another program has created ${target} meanwhile.`);
      },
      async discard() {
        await upload.abort();
        if (!isNew && !isKept) await S3_FILES.remove([uploaded]);
      },
    };
  },

  async rename(from, to) {
    await S3_FILES.keepAs(from, to);
    await S3_FILES.remove([from]);
  },

  async remove(urls) {
    for (const url of urls) await (await bucketOf(url)).remove([keyOf(url)]);
  },
};
