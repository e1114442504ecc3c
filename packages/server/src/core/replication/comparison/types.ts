import type { GroupId, NodeId } from "../../base/index.ts";
import type { Clock, Disk, Env, PeerLinks } from "../../env/index.ts";
import type { Reply } from "../../execution/commands/index.ts";
import type { Store } from "../../storage/store/index.ts";
import type { ChangeComparison, CurrentMap } from "../cluster/index.ts";
import type { ComparisonMessage } from "../messages/index.ts";
import type { Replica } from "../replica/index.ts";
import type { ComparisonLimits } from "./limits.ts";

/** Work that yields while it waits. It is resumed on every tick and after `wake`, so it must test its condition again. */
export type Task<Result = void> = Generator<void, Result, void>;

export interface ComparisonDependencies {
  readonly self: NodeId;
  readonly env: Env;
  readonly clock: Clock;
  readonly disk: Pick<Disk, "list" | "tryWriteFile" | "removeFile">;
  readonly store: Pick<Store, "stats" | "flushToTables" | "isWriting">;
  readonly links: Pick<PeerLinks, "send">;
  readonly map: CurrentMap;
  readonly replicas: ReadonlyMap<GroupId, Replica>;
  /** See `HistoryGuard`. */
  readonly history: {
    readonly diverged: readonly Replica[];
    attach(group: GroupId, message: Uint8Array): Uint8Array;
  };
  readonly eligibility: { readonly diskFull: boolean };
  readonly recovery: { readonly refusal: Reply | undefined };
  readonly hints: { isUp(node: NodeId): boolean; isVoteOnly(node: NodeId, group: GroupId): boolean };
  readonly mapChanges: { changeComparison(change: ChangeComparison, complete: (reply: Reply) => void): void };
}

/** Counters since the start of the process. */
export interface ComparisonCounts {
  /** The rows that this node has read. */
  rows: number;
  /** The ranges in which this node, as a leader, has seen intact replicas differ. */
  differences: number;
}

/** What the parts of this folder share. */
export interface ComparisonServices extends ComparisonDependencies {
  readonly limits: ComparisonLimits;
  readonly counts: ComparisonCounts;
  /** Resumes all tasks in the next iteration. */
  readonly wake: () => void;
  /** `to` may be this node. */
  readonly send: (to: NodeId, message: ComparisonMessage) => void;
}
