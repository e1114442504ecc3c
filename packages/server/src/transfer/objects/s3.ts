import {
  DeleteObjectCommand,
  GetObjectCommand,
  ListObjectsV2Command,
  type ListObjectsV2CommandOutput,
} from "@aws-sdk/client-s3";
import { SherdError } from "../../core/base/index.ts";
import { replyOf, type S3Address, type S3Requests, urlOf } from "./s3-requests.ts";
import { copy, putWhole, upload } from "./s3-upload.ts";
import type { ObjectInfo, ObjectStore } from "./types.ts";

/** An object is read in ranges, so that a slow reader holds no connection open and a retry repeats little. */
const RANGE_BYTES = 8 * 1024 * 1024;
/** Many readers want only the beginning. */
const FIRST_RANGE_BYTES = 1024 * 1024;
/** Objects are removed one by one, because several stores lack DeleteObjects or reject the SDK's checksum for it. */
const REMOVALS_AT_ONCE = 16;
/** The object with which the store's support for conditional writes is checked. Listings leave it out. */
const WRITE_CHECK = ".sherd-write-check";
/** Amazon takes minutes or hours to make an object of these storage classes readable, and only on request. */
const UNREADABLE_CLASSES = new Set(["GLACIER", "DEEP_ARCHIVE"]);

interface Download {
  readonly pieces: readonly Uint8Array[];
  /** The size of the whole object. */
  readonly bytes: number;
  readonly etag?: string | undefined;
}

export class S3Store implements ObjectStore {
  readonly #s3: S3Requests;
  readonly #bucket: string;
  readonly #prefix: string;
  #hasConditionalWrites = false;

  constructor(s3: S3Requests, bucket: string, prefix: string) {
    this.#s3 = s3;
    this.#bucket = bucket;
    this.#prefix = prefix;
  }

  locationOf(name = ""): string {
    return urlOf(this.#at(name)).replace(/\/$/, "");
  }

  async get(name: string, bytesMax?: number): Promise<Uint8Array | undefined> {
    const found = await this.#download(name, 0, bytesMax);
    return found && Buffer.concat(found.pieces);
  }

  /** Returns undefined if the object does not exist. It avoids HEAD, whose reply does not say why it has failed. */
  async sizeOf(name: string): Promise<number | undefined> {
    return (await this.#download(name, 0, 1))?.bytes;
  }

  async *read(name: string): AsyncGenerator<Uint8Array> {
    const missing = (what: string) => new SherdError("SHERD_OBJECT_MISSING", `${this.locationOf(name)} ${what}.`);
    const first = await this.#download(name, 0, FIRST_RANGE_BYTES);
    if (first === undefined) throw missing("does not exist");
    yield* first.pieces;
    let ahead: Promise<Download | undefined> | undefined;
    for (let start = FIRST_RANGE_BYTES; start < first.bytes; start += RANGE_BYTES) {
      const next = await (ahead ?? this.#download(name, start, RANGE_BYTES));
      if (next?.bytes !== first.bytes || next.etag !== first.etag)
        throw missing("was removed or replaced while it was being read");
      // The next range is downloaded while the reader works. A failure surfaces when it is awaited.
      if (start + RANGE_BYTES < first.bytes) ahead = this.#download(name, start + RANGE_BYTES, RANGE_BYTES);
      ahead?.catch(() => undefined);
      yield* next.pieces;
    }
  }

  put(name: string, content: Uint8Array | AsyncIterable<Uint8Array>): Promise<void> {
    return upload(this.#s3, this.#at(name), content);
  }

  /**
   * Asks the store to copy an object. Stores that cannot do so answer in many ways, so after any failure, and after a
   * copy of the wrong size, the object is downloaded and uploaded again.
   */
  async copy(from: string, to: string, partBytes?: number): Promise<void> {
    const bytes = await this.sizeOf(from);
    try {
      await copy(this.#s3, this.#at(from), this.#at(to), partBytes);
      if ((await this.sizeOf(to)) === bytes) return;
    } catch (error) {
      if (!(error instanceof SherdError) || error.code === "SHERD_INTERRUPTED") throw error;
      process.stderr.write(`The store has not copied an object, so it is uploaded again. ${error.detail}\n`);
    }
    await this.put(to, this.read(from));
    if ((await this.sizeOf(to)) !== bytes) throw this.#unsuitable(`has stored a copy of ${from} with another size`);
  }

  async create(name: string, content: Uint8Array): Promise<boolean> {
    if (!this.#hasConditionalWrites) await this.checkWrites();
    if (await this.#putIfAbsent(name, content)) return true;
    // The object may be from an earlier attempt whose reply was lost.
    const found = await this.get(name, content.length + 1);
    return found !== undefined && Buffer.compare(found, content) === 0;
  }

  async *list(folder: string, after?: string): AsyncGenerator<ObjectInfo> {
    let previous = Buffer.from(after ?? "");
    for await (const page of this.#pages(folder, after)) {
      for (const { Key = "", Size = 0, LastModified, StorageClass = "" } of page.Contents ?? []) {
        const name = Key.slice(this.#prefix.length);
        // Some programs represent a folder by an empty object.
        if (name === "" || name.endsWith("/") || name === WRITE_CHECK) continue;
        const current = Buffer.from(name);
        if (current.compare(previous) <= 0) throw this.#unsuitable("does not list objects in ascending order");
        previous = current;
        const info = { name, bytes: Size, modifiedMs: LastModified?.getTime() ?? Date.now() };
        yield UNREADABLE_CLASSES.has(StorageClass) ? { ...info, unreadableClass: StorageClass } : info;
      }
    }
  }

  async folders(folder: string): Promise<string[]> {
    const names = new Set<string>();
    for await (const page of this.#pages(folder))
      for (const { Prefix = "" } of page.CommonPrefixes ?? []) names.add(Prefix.slice(this.#prefix.length));
    return [...names].sort();
  }

  async remove(names: readonly string[]): Promise<void> {
    const removeOne = async (name: string): Promise<void> => {
      const at = this.#at(name);
      try {
        await this.#s3.run(at, (client, attempt) => client.send(new DeleteObjectCommand(at), attempt));
      } catch (error) {
        if (replyOf(error).code !== "NoSuchKey") throw error;
      }
    };
    for (let from = 0; from < names.length; from += REMOVALS_AT_ONCE)
      await Promise.all(names.slice(from, from + REMOVALS_AT_ONCE).map(removeOne));
  }

  close(): void {
    this.#s3.close();
  }

  #at(name: string): S3Address {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }

  #unsuitable(what: string): SherdError {
    const advice = "Use another store, or a directory. See what each store can do in docs/run/object-storage.md.";
    return new SherdError("SHERD_STORAGE_REFUSED", `The store of ${this.locationOf()} ${what}.`, { advice });
  }

  /** A store checks the permission before the condition, so the object need not be replaced. */
  async checkWrites(): Promise<void> {
    const write = () => this.#putIfAbsent(WRITE_CHECK, Buffer.from("sherd checks conditional writes here.\n"));
    if ((await write()) && (await write()))
      throw this.#unsuitable("ignores If-None-Match, so two writers could overwrite each other's objects");
    this.#hasConditionalWrites = true;
  }

  async #putIfAbsent(name: string, content: Uint8Array): Promise<boolean> {
    try {
      await putWhole(this.#s3, this.#at(name), content, "*");
      return true;
    } catch (error) {
      const { status } = replyOf(error);
      if (status === 412) return false;
      throw status === 501 ? this.#unsuitable("does not support writes with If-None-Match") : error;
    }
  }

  async #download(name: string, start: number, length = Number.POSITIVE_INFINITY): Promise<Download | undefined> {
    const at = this.#at(name);
    const Range = Number.isFinite(length) ? `bytes=${start}-${start + length - 1}` : undefined;
    try {
      return await this.#s3.run(at, async (client, attempt) => {
        const reply = await client.send(new GetObjectCommand({ ...at, Range }), attempt);
        const pieces: Uint8Array[] = [];
        let received = 0;
        for await (const piece of reply.Body as AsyncIterable<Uint8Array>) {
          attempt.onProgress();
          pieces.push(piece);
          received += piece.length;
          if (received > length) break;
        }
        const [, from = 0, bytes = received] = /(\d+)-\d+\/(\d+)$/.exec(reply.ContentRange ?? "")?.map(Number) ?? [];
        if (from !== start || received !== Math.min(length, bytes - start))
          throw new Error("the store did not return the requested range of bytes");
        return { pieces, bytes, etag: reply.ETag };
      });
    } catch (error) {
      const { status, code } = replyOf(error);
      if (code === "NoSuchKey") return undefined;
      // An empty object satisfies no range.
      if (status === 416) return { pieces: [], bytes: 0 };
      throw error;
    }
  }

  /** A page has at most 1,000 entries, and may be empty although more follow. */
  async *#pages(folder: string, after?: string): AsyncGenerator<ListObjectsV2CommandOutput> {
    const at = this.#at(folder);
    const StartAfter = after === undefined || after <= folder ? undefined : this.#prefix + after;
    let ContinuationToken: string | undefined;
    for (;;) {
      const position = ContinuationToken === undefined ? { StartAfter } : { ContinuationToken };
      const input = { Bucket: at.Bucket, Prefix: at.Key, Delimiter: "/", ...position };
      const page = await this.#s3.run(at, async (client, attempt) => {
        const reply = await client.send(new ListObjectsV2Command(input), attempt);
        // The SDK takes an empty body, or any other XML document, for a listing without objects.
        if ((reply.IsTruncated ?? reply.Name) === undefined)
          throw Object.assign(new Error("the reply is not a listing"), { $metadata: reply.$metadata });
        return reply;
      });
      yield page;
      if (page.IsTruncated !== true) return;
      if (!page.NextContinuationToken || page.NextContinuationToken === ContinuationToken)
        throw this.#unsuitable("does not continue a truncated listing");
      ContinuationToken = page.NextContinuationToken;
    }
  }
}
