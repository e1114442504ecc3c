import { randomUUID } from "node:crypto";
import { createReadStream, type Dirent, existsSync } from "node:fs";
import { link, open, readdir, rename, rm, rmdir, stat, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { SherdError } from "../../core/base/index.ts";
import { ensureDirectory, syncDirectory } from "../../daemon/durable-file.ts";
import type { ObjectInfo, ObjectStore } from "./types.ts";

/** The folder in which a file stays until it is complete. Listings leave it out. */
const UNFINISHED = ".sherd-unfinished";
/** An unfinished file that has not been written for this long belongs to a process that was killed. */
const ABANDONED_AFTER_MS = 3_600_000;
const READ_BYTES = 256 * 1024;
/** A folder is removed with its last object, which may happen just before another object is put into it. */
const PUBLISH_ATTEMPTS_MAX = 3;
const TEMPORARY_ERRORS = /^E(NOSPC|DQUOT|IO|MFILE|NFILE|NOMEM|AGAIN|BUSY|STALE|TIMEDOUT|NOTCONN|HOSTDOWN)$/;

const codeOf = (error: unknown): string => (error as NodeJS.ErrnoException).code ?? "";

function undefinedIfMissing(error: unknown): undefined {
  if (codeOf(error) !== "ENOENT") throw error;
}

/** As in S3, a file does not make a folder of the same name exist. */
function undefinedIfNoFolder(error: unknown): undefined {
  if (codeOf(error) !== "ENOTDIR") undefinedIfMissing(error);
}

/** Whether a `DirectoryStore` has ever written to this directory. */
export const isDirectoryStore = (root: string): boolean => existsSync(join(root, UNFINISHED));

/** Each object is a file that only its owner can read. The directory is created by the first write. */
export class DirectoryStore implements ObjectStore {
  readonly #root: string;
  readonly #closing = new AbortController();
  #nextCleanupMs = 0;

  constructor(root: string) {
    this.#root = root;
  }

  locationOf(name = ""): string {
    return name === "" ? this.#root : join(this.#root, name);
  }

  get(name: string, bytesMax: number = Number.POSITIVE_INFINITY): Promise<Uint8Array | undefined> {
    return this.#naming(name, async (path) => {
      const file = await open(path).catch(undefinedIfMissing);
      if (file === undefined) return undefined;
      const stream = file.createReadStream({ end: bytesMax - 1, highWaterMark: READ_BYTES });
      return Buffer.concat((await stream.toArray()) as Buffer[]);
    });
  }

  async *read(name: string): AsyncGenerator<Uint8Array> {
    try {
      for await (const bytes of createReadStream(this.locationOf(name), { highWaterMark: READ_BYTES })) {
        this.#closing.signal.throwIfAborted();
        yield bytes as Buffer;
      }
    } catch (error) {
      if (codeOf(error) !== "ENOENT") throw this.#named(name, error);
      throw new SherdError("SHERD_OBJECT_MISSING", `${this.locationOf(name)} does not exist.`);
    }
  }

  put(name: string, content: Uint8Array | AsyncIterable<Uint8Array>): Promise<void> {
    return this.#naming(name, (path) => this.#write(path, content, rename));
  }

  create(name: string, content: Uint8Array): Promise<boolean> {
    return this.#naming(name, async (path) => {
      try {
        // Unlike a rename, a link fails if the name exists.
        await this.#write(path, content, link);
        return true;
      } catch (error) {
        if (codeOf(error) !== "EEXIST") throw error;
        // The process that created the file may have been killed before it synced the directory.
        syncDirectory(dirname(path));
        const found = await this.get(name, content.length + 1);
        return found !== undefined && Buffer.compare(found, content) === 0;
      }
    });
  }

  checkWrites(): Promise<void> {
    return this.#naming(`${UNFINISHED}/check`, (path) => this.#write(path, new Uint8Array(0), () => Promise.resolve()));
  }

  async *list(folder: string, after = ""): AsyncGenerator<ObjectInfo> {
    const names = (await this.#entries(folder)).map((entry) => folder + entry.name);
    for (const name of names.filter((one) => one > after).sort()) {
      const found = await this.#naming(name, (path) => stat(path).catch(undefinedIfMissing));
      if (found?.isFile() === true) yield { name, bytes: found.size, modifiedMs: found.mtimeMs };
    }
  }

  async folders(folder: string): Promise<string[]> {
    return (await this.#entries(folder))
      .filter((entry) => entry.isDirectory() && entry.name !== UNFINISHED)
      .map((entry) => `${folder}${entry.name}/`)
      .sort();
  }

  async remove(names: readonly string[]): Promise<void> {
    for (const name of names) await this.#naming(name, (path) => rm(path, { force: true }));
    for (const folder of new Set(names.map((name) => dirname(name))))
      await this.#naming(folder, () => this.#removeOrSync(folder).catch(undefinedIfMissing));
  }

  close(): void {
    this.#closing.abort();
  }

  /** As in S3, a folder exists only while it has objects. */
  async #removeOrSync(folder: string): Promise<void> {
    if (folder === ".") return syncDirectory(this.#root);
    try {
      await rmdir(this.locationOf(folder));
    } catch (error) {
      if (codeOf(error) !== "ENOTEMPTY" && codeOf(error) !== "EEXIST") throw error;
      return syncDirectory(this.locationOf(folder));
    }
    return this.#removeOrSync(dirname(folder));
  }

  #entries(folder: string): Promise<Dirent[]> {
    const entriesOf = (path: string) => readdir(path, { withFileTypes: true }).catch(undefinedIfNoFolder);
    return this.#naming(folder, async (path) => (await entriesOf(path)) ?? []);
  }

  async #write(path: string, content: Uint8Array | AsyncIterable<Uint8Array>, publish: typeof rename): Promise<void> {
    await this.#prepare();
    const temporary = join(this.#root, UNFINISHED, randomUUID());
    try {
      await writeFile(temporary, content, { mode: 0o600, flush: true, signal: this.#closing.signal });
      for (let attempt = 1; ; attempt += 1) {
        try {
          ensureDirectory(dirname(path));
          await publish(temporary, path);
          break;
        } catch (error) {
          if (codeOf(error) !== "ENOENT" || attempt === PUBLISH_ATTEMPTS_MAX) throw error;
        }
      }
      syncDirectory(dirname(path));
    } finally {
      await rm(temporary, { force: true });
    }
  }

  async #prepare(): Promise<void> {
    if (Date.now() < this.#nextCleanupMs) return;
    ensureDirectory(this.#root, { mode: 0o700 });
    ensureDirectory(this.locationOf(UNFINISHED));
    for await (const { name, modifiedMs } of this.list(`${UNFINISHED}/`))
      if (Date.now() - modifiedMs > ABANDONED_AFTER_MS) await rm(this.locationOf(name), { force: true });
    this.#nextCleanupMs = Date.now() + ABANDONED_AFTER_MS;
  }

  async #naming<T>(name: string, body: (path: string) => Promise<T>): Promise<T> {
    try {
      this.#closing.signal.throwIfAborted();
      return await body(this.locationOf(name));
    } catch (error) {
      throw this.#named(name, error);
    }
  }

  #named(name: string, cause: unknown): unknown {
    const location = this.locationOf(name);
    if (this.#closing.signal.aborted)
      return new SherdError("SHERD_INTERRUPTED", `The access to ${location} was stopped.`, { cause });
    if ((cause as NodeJS.ErrnoException).syscall === undefined) return cause;
    const code = TEMPORARY_ERRORS.test(codeOf(cause)) ? "SHERD_STORAGE_UNAVAILABLE" : "SHERD_STORAGE_REFUSED";
    return new SherdError(code, `${location}: ${(cause as Error).message}.`, { cause });
  }
}
