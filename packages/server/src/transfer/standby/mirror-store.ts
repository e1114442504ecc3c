/* A mirror has a copy of all data, and a killed follower leaves it behind. The next follower therefore removes it. */

import { existsSync, lstatSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { usingDirectory } from "../../daemon/data-directory.ts";
import { lockDirectory, lockHolder } from "../../platform/disk/index.ts";
import { type Cleanups, openScratchStore, type ScratchStore } from "../scratch/index.ts";

const PURPOSE = "mirror";
/** This folder of a mirror has its lock. LevelDB ignores it. */
const OWNER = "owner";
/** This file is written once the lock is held, so that a mirror that is just being created is left alone. */
const MARK: string = join(OWNER, "was-locked");

export async function openMirrorStore(cleanups: Cleanups): Promise<ScratchStore> {
  await usingDirectory(tmpdir(), removeAbandoned);
  const scratch = await openScratchStore(PURPOSE, cleanups);
  await usingDirectory(scratch.path, async () => {
    const lock = await lockDirectory(join(scratch.path, OWNER));
    cleanups.push(() => {
      rmSync(join(scratch.path, MARK), { force: true });
      return lock.release();
    });
    writeFileSync(join(scratch.path, MARK), "");
  });
  return scratch;
}

async function removeAbandoned(): Promise<void> {
  for (const name of readdirSync(tmpdir()).filter((one) => one.startsWith(`sherd-${PURPOSE}-`))) {
    const path = join(tmpdir(), name);
    const stats = lstatSync(path, { throwIfNoEntry: false });
    const isOwn = stats?.isDirectory() === true && stats.uid === (process.getuid?.() ?? stats.uid);
    if (isOwn && existsSync(join(path, MARK)) && (await lockHolder(join(path, OWNER))) === undefined)
      rmSync(path, { recursive: true, force: true });
  }
}
