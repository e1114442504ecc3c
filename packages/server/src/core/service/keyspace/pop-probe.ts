import { type GroupId, withDatabaseNumber } from "../../base/index.ts";
import {
  areUnchanged,
  decodeObservation,
  type ErrorReply,
  type Observation,
  observing,
  type Reply,
} from "../../execution/commands/index.ts";
import type { NodeApi, Request } from "../../node/index.ts";
import { keysByShard } from "./keys-by-shard.ts";
import type { KeyspaceClient } from "./shards.ts";

/**
 * - `empty`: at one moment during the probe, none of the keys existed. The pop would have replied with nil then.
 * - `needsPop`: only the pop itself can tell. A key exists, perhaps with the wrong type, or has changed or moved.
 * - An error: the pop would have met it too.
 */
type ProbeResult = "empty" | "needsPop" | ErrorReply;

type Observations = ReadonlyMap<GroupId, Observation>;

/**
 * Finds out without a log entry whether a blocking pop has to wait. Lists and sorted sets exist only while they have
 * elements, so it is enough to look the keys up. The lookups are linearizable reads, which wait for locks and for log
 * time, also after READONLY. Like the pop, they count no keyspace misses and emit no `keymiss` events.
 *
 * An element may move between keys of different shards, so that each shard in turn finds nothing. Such keys are
 * therefore read in one event or in two rounds, as in `dispatch/atomic-read.ts`.
 */
export class PopProbe {
  readonly #node: NodeApi;
  readonly #client: KeyspaceClient;
  readonly #done: (result: ProbeResult) => void;
  readonly #ownerChanges: number;
  readonly #parts: Map<GroupId, Pick<Request, "slot" | "args">> = new Map();
  #isOver = false;

  /** `done` is called once, possibly during `start`. */
  constructor(node: NodeApi, client: KeyspaceClient, done: (result: ProbeResult) => void) {
    this.#node = node;
    this.#client = client;
    this.#done = done;
    this.#ownerChanges = node.ownerChanges;
  }

  start(keys: readonly Uint8Array[]): void {
    for (const [group, { slot, positions }] of keysByShard(keys, this.#node)) {
      if (group === undefined) return this.#finish("needsPop");
      const args = positions.map((at) => keys[at] as Uint8Array);
      this.#parts.set(group, { slot: withDatabaseNumber(this.#client.database ?? 0, slot), args });
    }
    if (this.#parts.size === 1) return this.#observe("first", () => this.#finish("empty"));
    if (!this.#node.readLocally(observing.confirm, this.#parts, (replies) => this.#onLocalRead(replies)))
      this.#observeTwice();
  }

  #onLocalRead(replies: ReadonlyMap<GroupId, Reply> | undefined): void {
    const isEmpty = (reply: Reply): boolean => decodeObservation(reply)?.existing === 0;
    this.#finish(replies !== undefined && [...replies.values()].every(isEmpty) ? "empty" : "needsPop");
  }

  #observeTwice(): void {
    this.#observe("first", (first) =>
      this.#observe("second", (second) => {
        // If slots have moved, the two rounds may have reported positions in different logs.
        const isConfirmed =
          this.#node.ownerChanges === this.#ownerChanges &&
          [...first].every(([group, seen]) => areUnchanged(seen, second.get(group) as Observation));
        this.#finish(isConfirmed ? "empty" : "needsPop");
      }),
    );
  }

  /** Calls `whenEmpty` if no shard finds a key. Any other reply ends the probe at once. */
  #observe(round: "first" | "second", whenEmpty: (observations: Observations) => void): void {
    const observations = new Map<GroupId, Observation>();
    const { redirect } = this.#client;
    for (const [group, { slot, args }] of this.#parts) {
      const complete = (reply: Reply): void => {
        const observation = decodeObservation(reply);
        if (observation?.existing !== 0) return this.#finish(isRoutingError(reply) ? reply : "needsPop");
        observations.set(group, observation);
        if (observations.size === this.#parts.size) whenEmpty(observations);
      };
      const spec = round === "first" ? observing.probe : observing.confirm;
      this.#node.execute({ spec, args, slot, redirect, allowStale: false, complete });
    }
  }

  #finish(result: ProbeResult): void {
    if (this.#isOver) return;
    this.#isOver = true;
    this.#done(result);
  }
}

/** After CLUSTERDOWN, the pop would make the client wait for a leader a second time. */
const isRoutingError = (reply: Reply): reply is ErrorReply =>
  reply.type === "error" && (reply.kind === "MOVED" || reply.kind === "CLUSTERDOWN");
