import {
  createWriteStream,
  fchmodSync,
  fstatSync,
  linkSync,
  readdirSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { finished } from "node:stream/promises";
import { renameDurably, syncDirectory, writeFileDurably } from "../../../daemon/durable-file.ts";
import { openReadStream } from "./read-stream.ts";
import { temporaryNameOf } from "./temporary-name.ts";
import type { Files } from "./types.ts";

const READ_BYTES = 256 * 1024;
const OWNER_ONLY = 0o600;

const statOf = (path: string) => statSync(path, { throwIfNoEntry: false });

/**
 * Removes the permissions of other accounts from an open file, such as one that a shell has created for the standard
 * output. A pipe or a device stays as it is, and so does a file of another account, whose owner has chosen its mode.
 */
export function restrictToOwner(descriptor: number): void {
  const found = fstatSync(descriptor);
  if (!found.isFile() || found.uid !== process.geteuid?.()) return;
  try {
    fchmodSync(descriptor, found.mode & OWNER_ONLY);
  } catch (error) {
    // A file system without modes, such as FAT, gives all files those of its mount options.
    if (!["EPERM", "ENOTSUP"].includes((error as NodeJS.ErrnoException).code ?? "")) throw error;
  }
}

export const LOCAL_FILES: Files = {
  pathIn: (directory, name) => join(directory, name),
  list: async (directory, names, beforeMs) =>
    readdirSync(directory)
      .filter((name) => names.test(name))
      .sort()
      .map((name) => join(directory, name))
      .filter((path) => beforeMs === undefined || (statOf(path)?.mtimeMs ?? 0) < beforeMs),
  sizeOf: async (path) => statOf(path)?.size,
  read: (path) => openReadStream(path, READ_BYTES),
  writeText: async (path, text) => writeFileDurably(path, text),
  rename: async (from, to) => renameDurably(from, to),

  async begin(path) {
    const earlier = statOf(path);
    const target = earlier === undefined ? path : realpathSync(path);
    const temporary = temporaryNameOf(target);
    // The new file gets no permission bit that the file which it replaces lacks.
    const mode = OWNER_ONLY & (earlier?.mode ?? OWNER_ONLY);
    const output = createWriteStream(temporary, { flush: true, mode });
    return {
      target,
      output,
      finish: () => finished(output.end()),
      publish: async (final) => renameDurably(temporary, final),
      async discard() {
        output.destroy();
        // The file may not even have been created yet.
        if (!output.closed) await new Promise<void>((resolve) => output.once("close", resolve));
        rmSync(temporary, { force: true });
      },
    };
  },

  async keepAs(path, kept) {
    try {
      linkSync(path, kept);
    } catch {
      // Some file systems have no hard links. There the first name is missing for a moment.
      renameSync(path, kept);
    }
  },

  async remove(paths) {
    for (const path of paths) rmSync(path, { force: true });
    for (const directory of new Set(paths.map((path) => dirname(path)))) syncDirectory(directory);
  },
};
