import { concatBytes } from "sherd/core/base";
import { encodePosition } from "sherd/core/storage/wal";
import { BLOCK_BYTES, isSegment, POSITION_PATH } from "../disk/index.ts";
import { replaceMethods, type Sabotage } from "../node/index.ts";
import type { ProfileKind } from "../profile-kind.ts";
import type { Bug } from "./bug.ts";
import { logLosesLastEntry, paddingOverwritesFrames } from "./log-bugs.ts";

/** See docs/formats/log.md. */
const FRAME_NUMBER_AT = 16;
const LATE_MS = 300;

const positionIgnored: Sabotage = {
  disk: (disk) =>
    replaceMethods(disk, { readFile: (path) => (path === POSITION_PATH ? undefined : disk.readFile(path)) }),
};

/** Each write of the position names the newest frame that was submitted to the disk. */
const positionRecordedEarly: Sabotage = {
  disk(disk) {
    let submitted = 0;
    return replaceMethods(disk, {
      open(path) {
        const file = disk.open(path);
        return replaceMethods(file, {
          write(position, parts, done) {
            if (isSegment(path) && position >= BLOCK_BYTES) {
              const { buffer, byteOffset } = concatBytes(parts);
              submitted = Number(new DataView(buffer, byteOffset).getBigUint64(FRAME_NUMBER_AT, true));
            }
            file.write(
              position,
              path === POSITION_PATH ? [encodePosition({ frame: submitted, bootCounter: 0 })] : parts,
              done,
            );
          },
        });
      },
    });
  },
};

/** The disk is healthy, so the simulator must not take this delay for a slow write. */
const positionRecordedLate: Sabotage = {
  disk: (disk, { world, process }) =>
    replaceMethods(disk, {
      open(path) {
        const file = disk.open(path);
        if (path !== POSITION_PATH) return file;
        return replaceMethods(file, {
          write: (...write) => world.after(LATE_MS, () => process.run(() => file.write(...write))),
        });
      },
    }),
};

const BAD_BLOCKS: Partial<ProfileKind> = { faults: ["bad block after a crash"], everyMs: [800, 1_500] };

/** Bugs in how the WAL stores and recovers its end. */
export const walBugs: readonly Bug[] = [
  {
    name: "log-tail-lost",
    what: "a restart loses the last durable entry",
    make: () => logLosesLastEntry,
    profile: "crashes",
    breaks: "durable WAL writes survive a restart",
  },
  {
    name: "padding-overwrites-frames",
    what: "the zero padding of a WAL page overwrites earlier frames",
    make: () => paddingOverwritesFrames,
    profile: "crashes",
    breaks: { error: "SHERD_LOG_DAMAGED" },
  },
  {
    name: "position-ignored",
    what: "a start does not check that the WAL reaches its durable position",
    make: () => positionIgnored,
    profile: "beyond-budget",
    profileChanges: BAD_BLOCKS,
    breaks: "durable WAL writes survive a restart",
  },
  {
    name: "position-recorded-early",
    what: "the durable position names a frame whose write has not completed",
    make: () => positionRecordedEarly,
    profile: "disk",
    profileChanges: { faults: ["disk slow", "crash"], share: 1, everyMs: [100, 500] },
    breaks: { error: "SHERD_LOG_DAMAGED" },
  },
  {
    name: "position-recorded-late",
    what: "the durable position is written 300 ms late",
    make: () => positionRecordedLate,
    profile: "beyond-budget",
    profileChanges: BAD_BLOCKS,
    breaks: "durable WAL writes survive a restart",
  },
];
