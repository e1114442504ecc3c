import type { GroupId, Lsn } from "../base/index.ts";

export interface ApplyPosition {
  readonly group: GroupId;
  readonly lsn: Lsn;
  readonly term: number;
}

/**
 * Records what the process is applying, so that the next process can tell where it has died. The record survives the death
 * of the process. It is not synced, so after a power failure it may be missing or outdated. Each call costs a system call.
 */
export interface ApplyMarker {
  /** What the previous process was applying when it ended. Only one process gets each such position. */
  readonly previous: ApplyPosition | undefined;
  set(position: ApplyPosition): void;
  clear(): void;
}
