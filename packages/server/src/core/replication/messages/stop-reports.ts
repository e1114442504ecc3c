import { ByteWriter, type GroupId, isLsn, type Lsn, type ReplicaId, utf8Bytes } from "../../base/index.ts";
import type { BatchId } from "../../execution/state-machine/index.ts";
import { fromJson, isCount, isText, listOf, objectWith, optional } from "../cluster/index.ts";
import { MessageTag } from "./tags.ts";

/** Where a replica has stopped, with the facts that decide whether the command may be skipped. */
export interface ReportedStop {
  readonly lsn: Lsn;
  readonly command: string;
  /** Why this replica's state or log forbids skipping the command, if it does. */
  readonly obstacle?: string | undefined;
  /** The sets of voters of which a quorum needs a majority. A joint configuration has two. */
  readonly voters: readonly (readonly ReplicaId[])[];
  /** See `StateMachine.lastBatch`. */
  readonly lastBatch: BatchId;
  /** The id of the `CommandSkip` for which the replica ignores all Raft messages. Its log no longer changes. */
  readonly fencedFor?: number | undefined;
}

/** The state of one replica of a group in which some replica has stopped at a command. */
export interface StopReport {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly hasRows: boolean;
  readonly leads: boolean;
  /** See `Replica.releasable`. */
  readonly releasable: number;
  readonly lastIndex: number;
  readonly stop?: ReportedStop | undefined;
}

const isFlag = (value: unknown): boolean => typeof value === "boolean";

const areReports = listOf(
  objectWith({
    group: isCount,
    replica: isCount,
    hasRows: isFlag,
    leads: isFlag,
    releasable: isCount,
    lastIndex: isCount,
    stop: optional(
      objectWith({
        lsn: isLsn,
        command: isText,
        obstacle: optional(isText),
        voters: listOf(listOf(isCount)),
        lastBatch: objectWith({ term: isCount, counter: isCount }),
        fencedFor: optional(isCount),
      }),
    ),
  }),
);

export function encodeStopReports(reports: readonly StopReport[]): Uint8Array {
  const out = new ByteWriter();
  out.u8(MessageTag.stopReports);
  out.bytes(utf8Bytes(JSON.stringify(reports)));
  return out.view();
}

export function decodeStopReports(bytes: Uint8Array): readonly StopReport[] {
  const plain = fromJson(bytes);
  if (!areReports(plain)) throw new RangeError("invalid reports on stopped replicas");
  return plain as StopReport[];
}
