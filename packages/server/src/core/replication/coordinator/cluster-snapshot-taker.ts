import { coverageProbe, type GroupId, latin1, SLOT_COUNT, slot as toSlot } from "../../base/index.ts";
import { bulk, noEffectError, type Reply } from "../../execution/commands/index.ts";
import {
  type BatchId,
  CLUSTER_SNAPSHOT_CODEC,
  CLUSTER_SNAPSHOT_STEP,
  SHARD_SNAPSHOT_CODEC,
  type ShardSnapshot,
  SNAPSHOT_STEP_CODEC,
  SnapshotAction,
} from "../../execution/state-machine/index.ts";
import type { PendingRequest } from "../replica/index.ts";
import type { BatchLoopServices } from "./batch-loop-services.ts";
import type { Task } from "./tasks.ts";

/** The maximum number of cluster snapshots that wait to be taken. Taking one stops all writes for a moment. */
const WAITING_SNAPSHOTS_MAX = 8;

const UNAVAILABLE = noEffectError("CLUSTERDOWN", "A snapshot needs every shard, and one of them does not answer");
const TOO_MANY = noEffectError("TRYAGAIN", `${WAITING_SNAPSHOTS_MAX} snapshots are already waiting to be taken`);

/**
 * Takes cluster snapshots, which are consistent views of all shards for `sherd export`. Each is a batch that locks
 * every shard as a whole. A replica that applies the lock keeps an engine snapshot of its rows (a pin).
 *
 * The batch changes nothing, but still logs a commit record. The record proves that this coordinator was still the
 * leader after it had taken all locks. No successor can therefore have released one early, and all pins show the same
 * moment.
 */
export class ClusterSnapshotTaker {
  readonly #services: BatchLoopServices;
  /** The waiting requests by their argument, a random token. The copies of a forwarded request have the same token. */
  readonly #waiting: Map<string, PendingRequest[]> = new Map();

  constructor(services: BatchLoopServices) {
    this.#services = services;
  }

  submit(pending: PendingRequest): void {
    const token = latin1(pending.args[0] as Uint8Array);
    const copies = this.#waiting.get(token);
    if (copies !== undefined) copies.push(pending);
    else if (this.#waiting.size >= WAITING_SNAPSHOTS_MAX) pending.request.complete(TOO_MANY);
    else this.#waiting.set(token, [pending]);
  }

  /** Removes the requests that have no reply yet, for the next coordinator. */
  takeAll(): PendingRequest[] {
    const requests = [...this.#waiting.values()].flat();
    this.#waiting.clear();
    return requests;
  }

  *run(): Task<never> {
    for (;;) {
      yield () => this.#waiting.size > 0;
      const [token, copies] = this.#waiting.entries().next().value as [string, PendingRequest[]];
      const reply = yield* this.#services.mutex.run(this.#take());
      this.#waiting.delete(token);
      for (const { request } of copies) request.complete(reply);
    }
  }

  *#take(): Task<Reply> {
    const { deps, shards } = this.#services;
    yield* shards.refresh();
    const groups = shards.all;
    if (shards.table.hasGaps || groups.some((group) => shards.isDown(group))) return shards.anyDownError ?? UNAVAILABLE;
    const id = this.#services.nextId();
    const startedMs = deps.clock.timeMs();
    const args = [SNAPSHOT_STEP_CODEC.encode({ action: SnapshotAction.take, id })];
    const replies = yield* shards.sendAll(groups.map((group) => ({ group, spec: CLUSTER_SNAPSHOT_STEP, args })));
    const parts = replies.flatMap((bytes) => (bytes === undefined ? [] : [SHARD_SNAPSHOT_CODEC.decode(bytes)]));
    const coversAllSlots = ownEachSlotOnce(parts);
    if (coversAllSlots) yield* this.#services.commit(id, []);
    shards.finish(groups, id);
    if (!coversAllSlots) return this.#abandon(groups, id);
    const timeMs = Math.max(startedMs, ...parts.map(({ logTimeMs }) => logTimeMs));
    return bulk(CLUSTER_SNAPSHOT_CODEC.encode({ id, timeMs, shards: parts, suspended: shards.suspended }));
  }

  /**
   * Asks the shards to release their pins, and does not wait. If a message is lost, the pins expire with their lease.
   */
  #abandon(groups: readonly GroupId[], id: BatchId): Reply {
    coverageProbe("coordinator: cluster snapshot abandoned");
    const args = [SNAPSHOT_STEP_CODEC.encode({ action: SnapshotAction.close, id })];
    const request = {
      spec: CLUSTER_SNAPSHOT_STEP,
      args,
      slot: toSlot(0),
      redirect: false,
      allowStale: false,
      complete: (): void => {},
    };
    for (const group of groups) this.#services.deps.requests().route(group, request, args);
    return this.#services.shards.anyDownError ?? UNAVAILABLE;
  }
}

function ownEachSlotOnce(parts: readonly ShardSnapshot[]): boolean {
  const ranges = parts.flatMap(({ slots }) => slots).sort((one, other) => one.from - other.from);
  return (
    ranges.at(-1)?.to === SLOT_COUNT - 1 && ranges.every(({ from }, at) => from === (ranges[at - 1]?.to ?? -1) + 1)
  );
}
