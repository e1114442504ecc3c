import type { Files } from "sherd/platform/leveldb";
import type { SimDisk } from "../disk/index.ts";
import type { Random } from "../world/index.ts";

export interface Device {
  readonly disk: SimDisk;
  readonly random: Random;
  /** Called before each I/O request takes effect. It throws if the process crashes at this request. */
  readonly request: (what: string) => void;
}

/** Wraps the files so that they are subject to the disk's capacity and I/O errors. */
export function onDevice(files: Files, { disk, random, request }: Device): Files {
  /** Announces a request that modifies the disk, and throws if a write error is pending. */
  const attempt = (what: string): void => {
    request(`engine file ${what}`);
    if (disk.takeFailure("write")) throw refusal("EIO", what);
  };
  return {
    ...files,
    open(path, write) {
      if (write) attempt("create");
      else request("engine file open");
      return files.open(path, write);
    },
    read(file, to, at, bytes, offset) {
      request("engine file read");
      // ENODEV means that the whole device fails. Unreadable bytes among readable ones are corruption, a separate
      // fault.
      if (disk.takeFailure("read")) throw refusal("ENODEV", "read");
      return files.read(file, to, at, bytes, offset);
    },
    write(file, from, at, bytes) {
      request("engine file write");
      if (disk.takeFailure("write")) {
        files.write(file, from, at, random.below(bytes + 1));
        throw refusal("EIO", "write");
      }
      const room = Math.min(bytes, disk.freeBytes);
      files.write(file, from, at, room);
      if (room === bytes) return;
      disk.onError?.("SHERD_DISK_FULL");
      throw refusal("ENOSPC", "write");
    },
    sync(file, created, serve) {
      attempt("sync");
      files.sync(file, created, serve);
    },
    remove(path) {
      request("engine file remove");
      files.remove(path);
    },
    rename(from, to) {
      attempt("rename");
      files.rename(from, to);
    },
  };
}

const refusal = (code: string, what: string): Error =>
  Object.assign(new Error(`${code}: simulated, ${what}`), { code });
