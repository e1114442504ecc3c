import { crc32, type GroupId } from "sherd/core/base";
import type { AppliedPosition } from "sherd/core/execution/state-machine";
import { Role } from "sherd/core/raft";
import { isMoreAdvanced } from "sherd/core/replication/recovery";
import { NO_CHECKS, type NodeWatcher } from "../node/index.ts";
import { Violation, type World } from "../world/index.ts";

interface Commit extends AppliedPosition {
  readonly atMs: number;
}

/** Records when each entry was committed. A recovery reuses indexes, but never with the same term. */
export class Commits {
  readonly #world: World;
  readonly #byGroup: Map<GroupId, Commit[]> = new Map();
  readonly #facts: Map<string, string> = new Map();
  #isRecording = true;

  constructor(world: World) {
    this.#world = world;
  }

  /** Call this when the nodes are lost. */
  stopRecording(): void {
    this.#isRecording = false;
  }

  /** Returns the time of the first commit that a log with this last entry lacks, or infinity. */
  firstLostMs(group: GroupId, last: AppliedPosition): number {
    return this.#byGroup.get(group)?.find((commit) => isMoreAdvanced(commit, last))?.atMs ?? Number.POSITIVE_INFINITY;
  }

  watch(name: string): NodeWatcher {
    return {
      ...NO_CHECKS,
      onRole: (group, role, _leader, term) => {
        this.#world.trace.event(`${name} group ${group}: role ${role}, term ${term}`);
        if (role === Role.leader) this.#agree("at most one leader per term", `group ${group}, term ${term}`, name);
      },
      onCommitted: (group, entries) => {
        const commits = this.#byGroup.get(group) ?? [];
        this.#byGroup.set(group, commits);
        for (const { index, term, data } of entries) {
          this.#world.trace.mix(index);
          // A recovery turns the configuration changes in a survivor's log into empty entries.
          if (data.length > 0)
            this.#agree("committed entries match", `group ${group}, term ${term}, index ${index}`, `${crc32(data)}`);
          if (this.#isRecording && index > (commits.at(-1)?.index ?? 0))
            commits.push({ index, term, atMs: this.#world.nowMs });
        }
      },
    };
  }

  #agree(invariant: string, subject: string, now: string): void {
    const before = this.#facts.get(subject) ?? now;
    if (before !== now) throw new Violation(invariant, `${subject}: ${before} and ${now}`);
    this.#facts.set(subject, now);
  }
}
