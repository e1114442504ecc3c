import { MemoryFiles } from "./memory-files.ts";

/** Files that report each change, and that can show what a crash at that moment would leave. */
export class CrashingFiles extends MemoryFiles {
  /** Called before each change, with a text such as "sync /db/000003.log". It may throw a system error. */
  beforeStep: (step: string) => void = () => undefined;
  readonly #paths: Map<number, string> = new Map();
  readonly #synced: Map<string, Uint8Array> = new Map();

  /** The files after the process is killed, and after power failures that keep half or none of the unsynced bytes. */
  crashes(): MemoryFiles[] {
    const torn = [...this.contents].map(([path, bytes]) => {
      const syncedBytes = this.#synced.get(path)?.length ?? 0;
      return [path, bytes.subarray(0, (syncedBytes + bytes.length) / 2)] as const;
    });
    return [this.contents, torn, this.#synced].map((contents) => {
      const files = new MemoryFiles();
      for (const [path, bytes] of contents) files.contents.set(path, bytes);
      return files;
    });
  }

  override open(path: string, write: boolean): number {
    if (write) {
      this.beforeStep(`create ${path}`);
      this.#synced.delete(path);
    }
    const file = super.open(path, write);
    this.#paths.set(file, path);
    return file;
  }

  override write(file: number, from: Uint8Array, at: number, bytes: number): void {
    this.beforeStep(`write ${this.#paths.get(file)}`);
    super.write(file, from, at, bytes);
  }

  override sync(file: number, created: boolean): void {
    const path = this.#paths.get(file) as string;
    this.beforeStep(`sync ${path}`);
    if (created) this.#syncDirectory();
    this.#synced.set(path, this.contents.get(path) as Uint8Array);
  }

  override rename(from: string, to: string): void {
    this.beforeStep(`rename ${from}`);
    super.rename(from, to);
    this.beforeStep("sync directory");
    this.#synced.set(to, this.#synced.get(from) ?? new Uint8Array(0));
    this.#synced.delete(from);
  }

  override remove(path: string): void {
    this.beforeStep(`remove ${path}`);
    super.remove(path);
    this.#synced.delete(path);
  }

  #syncDirectory(): void {
    for (const path of this.contents.keys()) if (!this.#synced.has(path)) this.#synced.set(path, new Uint8Array(0));
  }
}
