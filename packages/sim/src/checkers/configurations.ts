import type { GroupId, Index, ReplicaId } from "sherd/core/base";
import { type ConfState, type Entry, EntryKind } from "sherd/core/raft";
import { type Coverage, Violation } from "../world/index.ts";

const PROMISE = "the Raft core and the store have the same configuration";

/** The configuration that results from all entries up to an index. */
interface Configuration {
  readonly index: Index;
  readonly confState: ConfState;
}

/** Caches `textOf`, because configurations are compared in every event-loop iteration and rarely change. */
const texts = new WeakMap<ConfState, string>();

/** Returns a canonical text, which is independent of the order of the members. */
function textOf(confState: ConfState): string {
  let text = texts.get(confState);
  if (text === undefined) {
    const { voters, learners, votersOutgoing, learnersNext, autoLeave } = confState;
    const roles = Object.entries({ voters, learners, votersOutgoing, learnersNext });
    const members = roles.map(([role, ids]) => `${role} [${[...ids].sort((one, other) => one - other).join()}]`);
    text = `${members.join(", ")}, autoLeave ${autoLeave}`;
    texts.set(confState, text);
  }
  return text;
}

/** The index range from one membership entry to the next, with the first configuration that was reported for it. */
interface Epoch {
  readonly from: number;
  reported?: { readonly by: string; readonly text: string };
}

/**
 * Checks that all Raft cores and stores of a group have the same configuration between two committed membership
 * entries.
 */
export class ConfigurationHistory {
  readonly #epochs: Map<GroupId, Epoch[]> = new Map();

  committed(group: GroupId, { index, kind }: Pick<Entry, "index" | "kind">): void {
    if (kind === EntryKind.normal) return;
    const epochs = this.#epochsOf(group);
    if (index > (epochs.at(-1) as Epoch).from) epochs.push({ from: index });
  }

  check(group: GroupId, { index, confState }: Configuration, by: string): void {
    // A new replica has no configuration before its first snapshot.
    if (index === 0) return;
    const epoch = this.#epochsOf(group).findLast(({ from }) => from <= index) as Epoch;
    const text = textOf(confState);
    epoch.reported ??= { by, text };
    if (epoch.reported.text === text) return;
    const first = `${epoch.reported.by} had ${epoch.reported.text}`;
    throw new Violation(PROMISE, `group ${group}, index ${index}: ${first}; ${by} has ${text}`);
  }

  #epochsOf(group: GroupId): Epoch[] {
    let epochs = this.#epochs.get(group);
    if (epochs === undefined) {
      epochs = [{ from: 0 }];
      this.#epochs.set(group, epochs);
    }
    return epochs;
  }
}

/** The state of one group in a Raft core. */
interface Core {
  /** The index of the initial state, the last snapshot or the last membership entry, whichever is highest. */
  index: Index;
  confState: ConfState;
  /** The membership entry for which the Raft core has not yet reported the resulting configuration. */
  changing: Index | undefined;
  /** The index of the last membership entry that the Raft core delivered as committed, or 0. */
  committedChange: number;
}

/** Tracks the configurations in one node's Raft core and compares them with those that its replicas store. */
export class NodeConfigurations {
  readonly #coreName: string;
  readonly #storeName: string;
  readonly #history: ConfigurationHistory;
  readonly #coverage: Coverage;
  readonly #cores: Map<GroupId, Core> = new Map();

  constructor(name: string, history: ConfigurationHistory, coverage: Coverage) {
    this.#coreName = `the Raft core of ${name}`;
    this.#storeName = `the store of ${name}`;
    this.#history = history;
    this.#coverage = coverage;
  }

  opened(group: GroupId, index: Index, confState: ConfState): void {
    this.#cores.set(group, { index, confState, changing: undefined, committedChange: 0 });
  }

  committed(group: GroupId, { index, kind }: Pick<Entry, "index" | "kind">): void {
    if (kind !== EntryKind.normal) this.#coreOf(group).committedChange = index;
  }

  changing(group: GroupId, index: Index): void {
    this.#coreOf(group).changing = index;
  }

  changed(group: GroupId, confState: ConfState): void {
    const core = this.#coreOf(group);
    if (core.changing !== undefined && core.changing > core.index) core.index = core.changing;
    core.changing = undefined;
    core.confState = confState;
  }

  /** Records that the Raft core has accepted a snapshot. */
  restored(group: GroupId, index: Index, confState: ConfState): void {
    const core = this.#coreOf(group);
    if (core.committedChange > core.index) this.#coverage.count("snapshot accepted while a membership entry is queued");
    core.index = index;
    core.confState = confState;
  }

  isSoleVoter(group: GroupId, replica: ReplicaId): boolean {
    const { voters, votersOutgoing } = this.#coreOf(group).confState;
    return voters.length === 1 && [...voters, ...votersOutgoing].every((voter) => voter === replica);
  }

  /** Called after each event-loop iteration. */
  check(group: GroupId, stored: Configuration, isCorrupt: boolean): void {
    const core = this.#coreOf(group);
    // A corrupt replica may have skipped membership entries. It never campaigns, so its configuration has no effect.
    if (!isCorrupt) {
      this.#history.check(group, stored, this.#storeName);
      this.#history.check(group, core, this.#coreName);
    }
    // The Raft core is ahead of the store while a snapshot is being installed.
    if (core.index > stored.index || textOf(core.confState) === textOf(stored.confState)) return;
    const both = `${this.#coreName} has ${textOf(core.confState)}; ${this.#storeName} has ${textOf(stored.confState)}`;
    throw new Violation(PROMISE, `group ${group}, index ${stored.index}: ${both}`);
  }

  #coreOf(group: GroupId): Core {
    return this.#cores.get(group) as Core;
  }
}
