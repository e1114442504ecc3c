import { type GroupId, isServedLevel, type Level, u16At } from "sherd/core/base";
import { EntryDecoder, Opcode } from "sherd/core/execution/state-machine";
import type { Node } from "sherd/core/node";
import { type Entry, EntryKind, type Ready, Role } from "sherd/core/raft";
import { NO_CHECKS, type NodeWatcher, type SimHost } from "../node/index.ts";
import { Violation } from "../world/index.ts";

const WAITS = "an old directory stays as it is until all members are there";

/** The points of a migration at which faults strike. */
export const STEPS = ["start", "mark", "election", "raise", "commit", "coordinator"] as const;
export type Step = (typeof STEPS)[number];

/** Returns the level to which the entry raises its group, if that is all that it does. */
function raisedLevelOf({ kind, data, index }: Entry): Level | undefined {
  if (kind !== EntryKind.normal || data.length === 0) return undefined;
  const decoder = new EntryDecoder();
  decoder.open(data, `index ${index}`);
  if (!decoder.next() || decoder.command.opcode !== Opcode.level) return undefined;
  const level = u16At(decoder.command.args[0] as Uint8Array, 0);
  return decoder.next() ? undefined : level;
}

/** Checks the order of a migration's steps, and reports each step that a node takes. */
export class MigrationChecker {
  /** The members that have neither run this release nor been named as lost. */
  readonly awaited: Set<string>;
  onStep: (step: Step, host: SimHost) => void = () => {};
  readonly #isOld: boolean;
  readonly #hostOf: (name: string) => SimHost;
  /** The groups whose logs have a committed entry that raises them to a served level. */
  readonly #raised: Set<GroupId> = new Set();

  constructor(level: Level, members: readonly string[], hostOf: (name: string) => SimHost) {
    this.#isOld = !isServedLevel(level);
    this.awaited = new Set(this.#isOld ? members : []);
    this.#hostOf = hostOf;
  }

  /** Whether a shard of the recorded cluster may answer clients. */
  mayServe(group: GroupId): boolean {
    return !this.#isOld || this.#raised.has(group);
  }

  watch(name: string): NodeWatcher {
    const step = (what: Step): void => this.onStep(what, this.#hostOf(name));
    let [isMarked, hasCoordinator] = [false, false];
    return {
      ...NO_CHECKS,
      onOpen: ({ group }) => this.#checkNobodyIsAwaited(`${name} has started its replica of group ${group}`),
      onRole: (_group, role) => role === Role.leader && step("election"),
      onReady: (ready) => this.#checkAppend(this.#hostOf(name), ready),
      onCommitted: (group, entries) => {
        if (!entries.some((entry) => isServedLevel(raisedLevelOf(entry) ?? 0))) return;
        this.#raised.add(group);
        step("commit");
      },
      onIterationEnd: ({ components, map }: Node) => {
        if (!isMarked && isServedLevel(components.upgrade.levels.directoryLevel)) {
          isMarked = true;
          this.#checkNobodyIsAwaited(`${name} has marked its directory`);
          step("mark");
        }
        if (!hasCoordinator && map.coordinator !== undefined) step("coordinator");
        hasCoordinator ||= map.coordinator !== undefined;
      },
    };
  }

  #checkNobodyIsAwaited(what: string): void {
    if (this.awaited.size > 0) throw new Violation(WAITS, `${what} without ${[...this.awaited].join(" and ")}`);
  }

  /** A new leader's first entry is empty, and comes from Raft itself. */
  #checkAppend(host: SimHost, { group, entries }: Ready): void {
    const replica = host.node?.replicaOf(group);
    if (replica?.leads !== true) return;
    for (const entry of entries) {
      if (entry.term !== replica.term || (entry.kind === EntryKind.normal && entry.data.length === 0)) continue;
      if (isServedLevel(raisedLevelOf(entry) ?? 0)) this.onStep("raise", host);
      else if (!isServedLevel(replica.stateMachine.level)) {
        const detail = `${host.name} has appended entry ${entry.index} to group ${group} at level ${replica.stateMachine.level}`;
        throw new Violation("only the raise is appended to a log of an old level", detail);
      }
    }
  }
}
