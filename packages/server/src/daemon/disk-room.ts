import { DISK_RESERVE_BYTES } from "../core/base/index.ts";
import type { Disk, Engine } from "../core/env/index.ts";

/** What a merge of tables writes before it removes those that it has read: all of levels 0 and 1. */
const MERGE_BYTES_MAX = 1024 * 1024 * 1024;

/** Tells how much of the disk is free, and whether that is too little for more data: the engine has to be able to merge what it has. */
export function lookAtRoom(
  disk: Pick<Disk, "freeBytes">,
  engine: Pick<Engine, "sizeBytes">,
  done: (freeBytes: number, isFull: boolean) => void,
): void {
  disk.freeBytes((free) => {
    const spare = free - DISK_RESERVE_BYTES;
    if (spare >= MERGE_BYTES_MAX) done(free, false);
    else engine.sizeBytes((stored) => done(free, spare < stored));
  });
}
