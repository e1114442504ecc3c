import { type GroupId, isHexId, type NodeId, type ReplicaId, utf8, utf8Bytes } from "../../base/index.ts";
import type { AppliedPosition } from "../../execution/state-machine/index.ts";
import type { ConfState } from "../../raft/index.ts";
import { type ClusterMap, decodeMap, encodeMap, fromJson, type NodeInfo } from "../cluster/index.ts";

/** What a surviving node knows about one of its replicas. */
export interface ReplicaSurvey {
  readonly group: GroupId;
  readonly replica: ReplicaId;
  readonly term: number;
  /** The last entry of its log, committed or not. */
  readonly last: AppliedPosition;
  readonly commit: number;
  readonly confState: ConfState;
  /** Its log has a configuration change that is not applied yet. Only a halted node looks for one. */
  readonly hasPendingChange: boolean;
  /** False if it is corrupt, or still waits for its first snapshot. */
  readonly hasRows: boolean;
  readonly canVote: boolean;
  /** It has committed entries that its leader lacks. */
  readonly hasDiverged?: boolean;
  readonly keys: number;
  readonly logTimeMs: number;
}

export interface NodeSurvey {
  readonly self: NodeInfo;
  /** `halting` lasts until the writes in flight are on disk. From then on, the survey no longer changes. */
  readonly state: "running" | "halting" | "halted" | "restarting";
  readonly connected: readonly NodeId[];
  readonly map: ClusterMap;
  /** The map that results from the whole log of its meta replica. Only a halted node computes it. */
  readonly loggedMap?: ClusterMap | undefined;
  readonly replicas: readonly ReplicaSurvey[];
}

/** The instruction to a node to stop all work until the recovery with this number is decided or cancelled. */
export interface HaltOrder {
  readonly number: number;
  readonly lost: readonly NodeId[];
}

/** A node's refusal to halt. A leader that has just lost its quorum needs a moment to notice that. */
export const QUORUM_NOT_LOST = "every group has a leader, so no quorum is lost";

/** The number of recoveries that the cluster has begun. */
export const recoveriesOf = ({ recovery }: ClusterMap): number => recovery?.number ?? 0;

export function encodeSurvey({ map, loggedMap, ...rest }: NodeSurvey): Uint8Array {
  const maps = { map: utf8(encodeMap(map)), loggedMap: loggedMap && utf8(encodeMap(loggedMap)) };
  return utf8Bytes(JSON.stringify({ ...rest, ...maps }));
}

type EncodedSurvey = Omit<NodeSurvey, "map" | "loggedMap"> & { readonly map: string; readonly loggedMap?: string };

export function decodeSurvey(text: string): NodeSurvey {
  const { map, loggedMap, ...rest } = JSON.parse(text) as EncodedSurvey;
  const decode = (json: string): ClusterMap => decodeMap(utf8Bytes(json), `the survey of ${rest.self.name}`);
  return { ...rest, map: decode(map), loggedMap: loggedMap === undefined ? undefined : decode(loggedMap) };
}

/** Returns undefined for invalid bytes. */
export function decodeHaltOrder(bytes: Uint8Array): HaltOrder | undefined {
  const { number, lost } = (fromJson(bytes) ?? {}) as Partial<Record<keyof HaltOrder, unknown>>;
  if (!Number.isSafeInteger(number) || !Array.isArray(lost)) return undefined;
  if (!lost.every((node) => typeof node === "string" && isHexId(node))) return undefined;
  return { number: number as number, lost: lost as NodeId[] };
}
