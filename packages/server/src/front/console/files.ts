import { readFile } from "node:fs/promises";

/** The directory into which the build bundles the console (scripts/bundle-console.mjs). */
export const CONSOLE_DIRECTORY: URL = new URL("../../../program/console/", import.meta.url);

/** The name and the content type of the file under each path. A path is never used as a file name. */
const FILES: ReadonlyMap<string, readonly [name: string, type: string]> = new Map([
  ["/", ["index.html", "text/html"]],
  ["/console/app.js", ["app.js", "text/javascript"]],
  ["/console/app.css", ["app.css", "text/css"]],
  ["/console/icon.svg", ["icon.svg", "image/svg+xml"]],
]);

export interface ConsoleFile {
  readonly type: string;
  readonly bytes: Uint8Array;
}

/** The files of the console. Each is read when it is first requested. */
export class ConsoleFiles {
  readonly #directory: URL;
  readonly #read = new Map<string, ConsoleFile>();

  constructor(directory: URL) {
    this.#directory = directory;
  }

  /** Returns undefined for an unknown path, and `missing` if the console was not built. */
  async get(path: string): Promise<ConsoleFile | "missing" | undefined> {
    const [name, type] = FILES.get(path) ?? [];
    if (name === undefined || type === undefined) return undefined;
    try {
      const file = this.#read.get(path) ?? { type, bytes: await readFile(new URL(name, this.#directory)) };
      this.#read.set(path, file);
      return file;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === "ENOENT") return "missing";
      throw error;
    }
  }
}
