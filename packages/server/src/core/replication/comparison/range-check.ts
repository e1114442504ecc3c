import {
  coverageProbe,
  entryIndexOf,
  type GroupId,
  latin1,
  type NodeId,
  type ReplicaId,
  type Term,
} from "../../base/index.ts";
import { recordEvent } from "../../env/index.ts";
import type { CommandSpec, Reply } from "../../execution/commands/index.ts";
import {
  COMPARE_RANGE,
  COMPARED_RANGE_CODEC,
  InternalRequest,
  type RowPosition,
} from "../../execution/state-machine/index.ts";
import { addMismatch, type ClusterMap, describeMismatch, type Mismatch, nodeOf } from "../cluster/index.ts";
import type { ComparisonAnswer, ComparisonMessage, ComparisonRequest } from "../messages/index.ts";
import type { Replica } from "../replica/index.ts";
import { NAMED_ROWS_MAX, POLL_MS } from "./limits.ts";
import { savedFileOf } from "./saved-rows.ts";
import { Tally } from "./tally.ts";
import type { ComparisonServices, Task } from "./types.ts";

type AnswerOf<Kind> = Extract<ComparisonAnswer, { readonly kind: Kind }>;

/** A recheck may read this many times as much as a range, because clients have added rows meanwhile. */
const RECHECK_GROWTH_MAX = 2;

/** The leader's side of the comparison of one range. */
export class RangeCheck {
  readonly replica: Replica;
  readonly #services: ComparisonServices;
  readonly #term: Term;
  readonly #configurations: number;
  readonly #voters: readonly ReplicaId[];
  /** The id of the latest `ComparedRange`. */
  #id = 0;
  #onAnswer: ((replica: ReplicaId, answer: ComparisonAnswer) => void) | undefined;

  constructor(services: ComparisonServices, replica: Replica) {
    this.#services = services;
    this.replica = replica;
    this.#term = replica.term;
    this.#configurations = replica.configurations;
    this.#voters = replica.stateMachine.applied.confState.voters;
  }

  /** Once the leader or the voters have changed, the tasks of this class must not be resumed. */
  get isOutdated(): boolean {
    const { leads, term, configurations } = this.replica;
    return !leads || term !== this.#term || configurations !== this.#configurations;
  }

  get areAllAvailable(): boolean {
    return this.#voters.every((voter) => this.#availableNodeOf(voter) !== undefined);
  }

  onAnswer({ id, replica, body }: ComparisonMessage<ComparisonAnswer>): void {
    if (id === this.#id) this.#onAnswer?.(replica, body);
  }

  /** Compares the range that begins at `from`, and handles a mismatch. Returns undefined if it must be repeated. */
  *run(from: RowPosition, isUrgent: boolean): Task<Tally | undefined> {
    const first = yield* this.#compare(from, undefined, isUrgent);
    if (first?.isMismatch !== true) return first;
    this.#services.env.log("warn", "replicas differ, and are compared again", {
      group: this.replica.group,
      nodes: this.#namesOf(first.suspects()),
    });
    const second = yield* this.#compare(from, first.end, true);
    if (second?.isMismatch === true) return yield* this.#resolve(second);
    // The engine reads ahead, so the data that it could not read may belong to a later range.
    if (!first.hasDifference && [...first.digests.values()].every((one) => one.corruption !== "checksum"))
      return second;
    const atMs = this.#services.clock.timeMs();
    // A recheck that was cut short proves nothing about the rest, and neither does one that a replica has missed.
    const isWhole = second?.end === first.end && [...first.digests.keys()].every((one) => second.digests.has(one));
    const outcome = isWhole ? "transient" : "undecided";
    return (yield* this.#record(first, { outcome, atMs, rows: [] })) ? second : undefined;
  }

  /** Returns undefined if the operation was not applied, or its outcome is unknown. */
  *propose(spec: CommandSpec, argument: Uint8Array): Task<Reply | undefined> {
    const { requests } = this.replica;
    while (!requests.canSubmit) yield;
    const args = [argument.slice()];
    return yield* this.#call((complete) => requests.submitWrite(new InternalRequest(spec, args, complete), args));
  }

  *#compare(from: RowPosition, to: RowPosition | undefined, isUrgent: boolean): Task<Tally | undefined> {
    const { env, limits, counts } = this.#services;
    this.#id = (env.random32() >>> 12) * 2 ** 32 + (env.random32() >>> 0);
    const bytesMax = limits.rangeBytes * (to === undefined ? 1 : RECHECK_GROWTH_MAX);
    const reply = yield* this.propose(COMPARE_RANGE, COMPARED_RANGE_CODEC.encode({ id: this.#id, from, to, bytesMax }));
    if (reply?.type !== "integer" && reply?.type !== "bulk") return undefined;
    const lsn = reply.type === "bulk" ? latin1(reply.bytes) : Number(reply.value);
    const request = { kind: "hash", index: entryIndexOf(lsn), isUrgent } as const;
    const tally = new Tally(this.#voters, yield* this.#ask(this.#voters, () => request, "hashed"));
    if (tally.digests.size > 1) coverageProbe("comparison: range compared");
    if (tally.hasDifference) counts.differences += 1;
    return tally;
  }

  *#resolve(tally: Tally): Task<Tally | undefined> {
    const atMs = this.#services.clock.timeMs();
    const save = (replica: ReplicaId): ComparisonRequest => ({
      kind: "save",
      rowHashes: tally.differingRows(replica),
      atMs,
    });
    const saved = yield* this.#ask([...tally.digests.keys()], save, "saved");
    const rows = [...new Set([...saved.values()].flatMap((one) => one.rows))].sort().slice(0, NAMED_ROWS_MAX);
    const found = { atMs, rows, file: savedFileOf(this.replica.group, atMs) };
    const majority = tally.majority();
    if (majority === undefined)
      return (yield* this.#record(tally, { ...found, outcome: "undecided" })) ? tally : undefined;
    if (tally.mayBeSplit) {
      coverageProbe("comparison: a split is not ruled out");
      return (yield* this.#record(tally, { ...found, outcome: "undecided", mayBeSplit: true })) ? tally : undefined;
    }
    // A replica of the majority that has not answered may have lost its rows. One of the minority would not obey.
    const hasSaved = (one: ReplicaId): boolean => saved.has(one);
    const canRebuild = majority.every(hasSaved) && tally.suspects().some(hasSaved);
    if (!(yield* this.#record(tally, { ...found, outcome: canRebuild ? "rebuilt" : "undecided" }))) return undefined;
    if (canRebuild && majority.every((one) => this.#availableNodeOf(one) !== undefined))
      yield* this.#ask(tally.suspects(), () => ({ kind: "discard" }), "lost");
    // The range is repeated, so a replica that has missed the request is found again.
    return undefined;
  }

  /** Returns whether the cluster map now lists the mismatch. */
  *#record(tally: Tally, found: Pick<Mismatch, "outcome" | "atMs" | "rows" | "file" | "mayBeSplit">): Task<boolean> {
    const { env, mapChanges } = this.#services;
    const { group } = this.replica;
    const mismatch = { ...found, group, nodes: this.#namesOf(tally.suspects()), isCorruption: !tally.hasDifference };
    recordEvent(env, { kind: "mismatch", group, text: describeMismatch(mismatch) }, { file: found.file });
    return (
      (yield* this.#call((complete) => mapChanges.changeComparison(addMismatch(mismatch), complete))) !== undefined
    );
  }

  /** Repeats a request until each replica has answered, has lost its pinned rows, or has been silent for too long. */
  *#ask<Kind extends ComparisonAnswer["kind"]>(
    replicas: readonly ReplicaId[],
    requestFor: (replica: ReplicaId) => ComparisonRequest,
    kind: Kind,
  ): Task<Map<ReplicaId, AnswerOf<Kind>>> {
    const { env, limits, send } = this.#services;
    const answers = new Map<ReplicaId, AnswerOf<Kind>>();
    const pending = new Map(
      replicas.map((one) => [
        one,
        { body: requestFor(one), heardMs: env.monotonicMs(), sentMs: Number.NEGATIVE_INFINITY },
      ]),
    );
    this.#onAnswer = (replica, answer) => {
      const asked = pending.get(replica);
      if (asked === undefined) return;
      asked.heardMs = env.monotonicMs();
      if (answer.kind === kind) answers.set(replica, answer as AnswerOf<Kind>);
      if (answer.kind === kind || answer.kind === "lost") pending.delete(replica);
    };
    for (;;) {
      const nowMs = env.monotonicMs();
      for (const [replica, asked] of pending) {
        const node = this.#availableNodeOf(replica);
        if (node === undefined || nowMs - asked.heardMs > limits.answerMs) pending.delete(replica);
        else if (nowMs - asked.sentMs >= POLL_MS) {
          asked.sentMs = nowMs;
          send(node, { group: this.replica.group, replica, id: this.#id, body: asked.body });
        }
      }
      if (pending.size === 0) return answers;
      yield;
    }
  }

  /** Returns undefined instead of an error. */
  *#call(start: (complete: (reply?: Reply) => void) => void): Task<Reply | undefined> {
    const replies: (Reply | undefined)[] = [];
    start((reply) => {
      replies.push(reply);
      this.#services.wake();
    });
    while (replies.length === 0) yield;
    return replies[0]?.type === "error" ? undefined : replies[0];
  }

  #availableNodeOf(replica: ReplicaId): NodeId | undefined {
    const { map, hints } = this.#services;
    const { group } = this.replica;
    const node = nodeOf(map.current, group, replica);
    return node !== undefined && hints.isUp(node) && !hints.isVoteOnly(node, group) ? node : undefined;
  }

  #namesOf(replicas: readonly ReplicaId[]): string[] {
    return nodeNamesOf(this.#services.map.current, this.replica.group, replicas);
  }
}

export function nodeNamesOf(map: ClusterMap, group: GroupId, replicas: readonly ReplicaId[]): string[] {
  const nameOf = (node: NodeId | undefined): string => (node && map.nodes.get(node)?.name) ?? "a removed replica";
  return replicas.map((replica) => nameOf(nodeOf(map, group, replica))).sort();
}
