import type { GroupId } from "../../base/index.ts";
import { type Env, type EventKind, recordEvent } from "../../env/index.ts";
import type { CurrentMap } from "../../replication/cluster/index.ts";
import { describeGroups } from "./names.ts";

/** A node records at most one event of each such kind in this time, however many shards it has. */
export const GROUP_EVENT_INTERVAL_MS = 5_000;

export interface GroupEventsDependencies {
  readonly env: Pick<Env, "log" | "eventLog">;
  readonly map: CurrentMap;
}

/** Collects the groups to which the same thing has happened, and records them as one event. */
export class GroupEvents {
  readonly #deps: GroupEventsDependencies;
  readonly #kind: EventKind;
  readonly #textOf: (groups: string) => string;
  readonly #groups: Set<GroupId> = new Set();
  #recordedMs = Number.NEGATIVE_INFINITY;

  constructor(deps: GroupEventsDependencies, kind: EventKind, textOf: (groups: string) => string) {
    this.#deps = deps;
    this.#kind = kind;
    this.#textOf = textOf;
  }

  add(group: GroupId): void {
    this.#groups.add(group);
  }

  tick(nowMs: number): void {
    if (this.#groups.size === 0 || nowMs - this.#recordedMs < GROUP_EVENT_INTERVAL_MS) return;
    const groups = [...this.#groups].sort((left, right) => left - right);
    this.#groups.clear();
    this.#recordedMs = nowMs;
    const { env, map } = this.#deps;
    const event = { kind: this.#kind, text: this.#textOf(describeGroups(map.current, groups)) };
    // The text names only a few shards, so the diagnostic log gets the whole list.
    if (groups.length > 1) recordEvent(env, event, { shards: groups });
    else recordEvent(env, { ...event, group: groups[0] });
  }
}
