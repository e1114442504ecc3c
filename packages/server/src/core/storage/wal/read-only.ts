import { assert, type GroupId, type Index, index, SherdError, type Term } from "../../base/index.ts";
import type { Disk, Env } from "../../env/index.ts";
import type { Entry } from "../../raft/index.ts";
import { readEntry } from "./format.ts";
import { scan } from "./recovery.ts";
import type { Log } from "./types.ts";

export type ReadOnlyLog = Pick<Log, "recovered" | "last" | "term" | "readNow"> & {
  /** Describes the loss if the WAL ends before its durable position. A node would refuse to start with it. */
  readonly lostFrames: string | undefined;
};

/**
 * Reads the WAL of a stopped node as its next start would, but changes no file.
 *
 * @throws SherdError SHERD_LOG_DAMAGED, SHERD_DATA_FORMAT or SHERD_DISK_READ_FAILED, also from `readNow`.
 */
export function readLog(env: Env, disk: Disk, directory: string): ReadOnlyLog {
  const { files, recovered, lostFrames } = scan(env, disk, directory);
  const { groups } = recovered;
  const paths = new Map(files.segments.map(({ segmentNumber, path }) => [segmentNumber, path]));
  const entryAt = (group: GroupId, at: Index): Entry => {
    const state = groups.get(group);
    assert(state !== undefined && at > state.truncatedIndex && at <= state.last, "the log has the requested entries");
    const [path, offset] = [paths.get(state.locations.segmentNumber(at)) as string, state.locations.offset(at)];
    const bytes = new Uint8Array(state.locations.bytes(at));
    const length = disk.readInto(path, offset, bytes);
    const entry = readEntry(bytes.subarray(0, length), 0, { index: at, term: state.termAt(at) as Term }, env);
    if (entry !== undefined) return entry;
    throw new SherdError("SHERD_LOG_DAMAGED", `${path} at offset ${offset}: an entry cannot be read.`);
  };
  return {
    lostFrames,
    recovered: new Map([...groups].map(([group, state]) => [group, state.recovered()])),
    last: (group) => index(groups.get(group)?.last ?? 0),
    term: (group, at) => groups.get(group)?.termAt(at),
    readNow: (group, from, to) => Array.from({ length: to - from }, (_, at) => entryAt(group, index(from + at))),
  };
}
