import type { Files } from "../files.ts";

/** Files in memory, for a database that needs no disk. */
export class MemoryFiles implements Files {
  readonly contents: Map<string, Uint8Array> = new Map();
  readonly #open: Map<number, { readonly path: string; written: number }> = new Map();
  #last = 0;
  readBytes = 0;
  writtenBytes = 0;

  /** Paths, oldest first. */
  get tables(): string[] {
    return [...this.contents.keys()].filter((path) => path.endsWith(".ldb")).sort();
  }

  get tableBytes(): number {
    return this.tables.reduce((sum, path) => sum + this.size(path), 0);
  }

  open(path: string, write: boolean): number {
    if (write) this.contents.set(path, new Uint8Array(0));
    this.#content(path);
    this.#last += 1;
    this.#open.set(this.#last, { path, written: 0 });
    return this.#last;
  }

  read(file: number, to: Uint8Array, at: number, bytes: number, offset: number): number {
    const { path } = this.#file(file);
    const part = this.#content(path).subarray(offset, offset + bytes);
    to.set(part, at);
    this.readBytes += part.length;
    return part.length;
  }

  write(file: number, from: Uint8Array, at: number, bytes: number): void {
    const open = this.#file(file);
    const content = this.#content(open.path);
    // Room for as much again, so that a log of many small batches is not copied for each.
    const room = new Uint8Array(content.buffer);
    const target = open.written + bytes <= room.length ? room : new Uint8Array(2 * (open.written + bytes));
    if (target !== room) target.set(content);
    target.set(from.subarray(at, at + bytes), open.written);
    open.written += bytes;
    this.writtenBytes += bytes;
    this.contents.set(open.path, target.subarray(0, open.written));
  }

  sync(_file: number, _created: boolean): void {}

  close(file: number): void {
    this.#open.delete(file);
  }

  size(path: string): number {
    return this.#content(path).length;
  }

  remove(path: string): void {
    this.contents.delete(path);
  }

  rename(from: string, to: string): void {
    this.contents.set(to, this.#content(from));
    this.contents.delete(from);
  }

  makeDirectory(): void {}

  list(path: string): string[] {
    return [...this.contents.keys()]
      .filter((name) => name.startsWith(`${path}/`))
      .map((name) => name.slice(path.length + 1));
  }

  #file(file: number): { readonly path: string; written: number } {
    return this.#open.get(file) as { path: string; written: number };
  }

  #content(path: string): Uint8Array {
    const content = this.contents.get(path);
    if (content === undefined) throw Object.assign(new Error(`ENOENT, ${path}`), { code: "ENOENT" });
    return content;
  }
}
