/* The contents of a segment (docs/formats/archive.md). The caller adds compression and checksums. */

import {
  ByteReader,
  ByteWriter,
  type GroupId,
  groupId,
  type Index,
  index,
  type NodeId,
  type ReplicaId,
  type Term,
  term,
} from "../base/index.ts";
import type { Entry, EntryKind } from "../raft/index.ts";
import type { RoundsState } from "./rounds.ts";
import type { LogRun, Marker } from "./types.ts";

/** Where the rows of a group were copied from. */
export interface RowsOrigin {
  /** The source, with its node's name. If the archiver could not tell which replica has answered, these are all of them. */
  readonly replicas: readonly { readonly replica: ReplicaId; readonly node: NodeId; readonly name: string }[];
  /** The ids of the group's mismatches that were listed before the copy began. */
  readonly mismatches: readonly number[];
}

export interface BaseGroup {
  readonly group: GroupId;
  readonly index: Index;
  readonly term: Term;
  /** The size and the CRC-32 of all chunks, before compression. */
  readonly bytes: number;
  readonly checksum: number;
  /** The bases of release 0.4.0 lack it. */
  readonly origin?: RowsOrigin | undefined;
}

export interface BaseManifest {
  readonly id: string;
  readonly groups: readonly BaseGroup[];
  /** The earliest time that can be restored from this base. */
  readonly fromMs: number;
  /** A replay begins with `firstSegment`, which follows the segment with the id `previousId`. */
  readonly firstSegment: number;
  readonly previousId: string;
  /** The segment that has completed the base, and its `logBytes`. */
  readonly lastSegment: number;
  readonly logBytes: number;
}

export interface SegmentHeader {
  readonly number: number;
  /** A random id, which the next segment repeats as its `previousId`. */
  readonly id: string;
  readonly previousId: string;
  readonly state: RoundsState;
  /** The size of the timeline's runs up to and including this segment, before compression. */
  readonly logBytes: number;
  /** The encoded cluster map, and the time since which it has had these users and settings. */
  readonly map: string;
  readonly mapFromMs: number;
  /** The address that the archiver was given. The segments of release 0.4.0 lack it. */
  readonly seed?: string | undefined;
  readonly markers: readonly Marker[];
  readonly base?: BaseManifest | undefined;
}

/** Appends a run that has at least one entry. */
export function writeRun(out: ByteWriter, { group, entries, timesMs }: LogRun): void {
  out.u32(group);
  out.u64((entries[0] as Entry).index);
  out.u32(entries.length);
  for (const [at, entry] of entries.entries()) {
    out.u64(entry.term);
    out.u64(timesMs[at] as number);
    out.u8(entry.kind);
    out.block(entry.data);
  }
}

/** The entries refer to the memory of `bytes`. */
export function* readRuns(bytes: Uint8Array): Generator<LogRun> {
  const input = new ByteReader(bytes);
  while (input.remaining > 0) {
    const [group, first, count] = [groupId(input.u32()), input.u64(), input.u32()];
    const entries: Entry[] = [];
    const timesMs: number[] = [];
    for (let at = 0; at < count; at += 1) {
      const entryTerm = term(input.u64());
      timesMs.push(input.u64());
      entries.push({ index: index(first + at), term: entryTerm, kind: input.u8() as EntryKind, data: input.block() });
    }
    yield { group, entries, timesMs };
  }
}
