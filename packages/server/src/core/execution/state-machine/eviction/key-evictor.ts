import { latin1Bytes, mapKeyOf } from "../../../base/index.ts";
import type { Pins, RowToFetch } from "../../../storage/store/index.ts";
import type { Reply } from "../../commands/index.ts";
import { InternalRequest, type JobReplica } from "../feature.ts";
import { EVICT_KEY } from "../internal-commands.ts";
import { encodeEvictionCondition } from "./format.ts";
import { bucketOf, coldestFirst, coldKeysOf } from "./plan.ts";
import type { Sample, Sampler } from "./sampler.ts";
import type { SweepSource } from "./sweeps.ts";
import type { Candidate, EvictionPlan, EvictionPolicy, EvictionServices } from "./types.ts";

/** The clients' writes wait behind a batch in the log, and every follower has to read its rows. */
const BATCH_KEYS_MAX = 512;
/** The pool of chosen keys has at most this many keys, whose names have at most this size. */
const POOL_KEYS_MAX = 4_096;
const POOL_NAME_BYTES_MAX: number = 1024 * 1024;
/** A batch has at most this many collections whose leaves must be sampled. That takes a fetch for each page. */
const MEASURED_KEYS_MAX = 256;
const FETCHES_MAX = 64;
/** At the ceiling, even a shard that evicts nothing samples its keys this often, to keep its histogram current. */
const SAMPLE_INTERVAL_MS = 1_000;

const nameOf = ({ slot, key }: Candidate): string => mapKeyOf(`${slot} ${key}`);

/** Returns the first keys whose sizes fit into `bytesMax`, but at least one. */
function firstKeys(keys: readonly Candidate[], bytesMax: number, sizeOf: (key: Candidate) => number): Candidate[] {
  let bytes = 0;
  const end = keys.findIndex((key) => (bytes += sizeOf(key)) > bytesMax);
  return keys.slice(0, end < 0 ? keys.length : Math.max(1, end));
}

/** A key that could not be measured is evicted only by itself. */
const bytesOf = ({ bytes, isSizeGuessed }: Candidate): number => (isSizeGuessed ? Number.POSITIVE_INFINITY : bytes);

/**
 * Evicts the keys of one shard, for as long as its leader and the policy stay the same. Two loops run concurrently:
 * - One samples keys, and puts those above the cluster's cutoff into a pool.
 * - The other takes a batch from the pool, fetches its rows so that applying does not wait for them, confirms the
 *   settings, and proposes the evictions.
 */
export class KeyEvictor {
  readonly policy: EvictionPolicy;
  readonly #source: SweepSource;
  readonly #sampler: Sampler;
  readonly #services: EvictionServices;
  readonly #replica: JobReplica;
  #sample: Sample | undefined;
  #sampledMs = Number.NEGATIVE_INFINITY;
  #isSampling = false;
  /** The sampled keys that have not been compared with a cutoff yet. */
  #unfiltered: readonly Candidate[] = [];
  /** The coldest key comes first. */
  #pool: readonly Candidate[] = [];
  /** The batch in flight. */
  #batch: readonly Candidate[] = [];
  readonly #pins: Pins[] = [];
  /** A loop that makes no progress waits for the next tick. */
  #maySample = true;
  #mayEvict = true;
  #isStopped = false;

  constructor(source: SweepSource, sampler: Sampler, services: EvictionServices, replica: JobReplica) {
    this.policy = source.candidates.policy;
    this.#source = source;
    this.#sampler = sampler;
    this.#services = services;
    this.#replica = replica;
    services.setReporter(source.keyspace.group, () => ({
      hasEvictableKeys: source.candidates.count > 0,
      histogram: this.#sample?.histogram,
    }));
  }

  stop(): void {
    this.#isStopped = true;
    for (const pins of this.#pins.splice(0)) pins.release();
    this.#services.setReporter(this.#source.keyspace.group, undefined);
  }

  tick(nowMs: number): void {
    this.#maySample = true;
    this.#mayEvict = true;
    if (!this.#services.isAtCeiling || this.#source.candidates.count === 0) {
      this.#sample = undefined;
      this.#unfiltered = [];
      this.#pool = [];
    } else if (this.#sample === undefined || nowMs - this.#sampledMs >= SAMPLE_INTERVAL_MS) this.#takeSample();
    this.#continue();
  }

  #plan(): EvictionPlan | undefined {
    if (this.#isStopped || this.#services.policy !== this.policy) return undefined;
    return this.#services.planFor(this.#source.keyspace.group);
  }

  #continue(): void {
    const plan = this.#plan();
    if (plan === undefined) return;
    if (this.#unfiltered.length > 0) this.#fillPool(plan);
    if (this.#mayEvict && this.#batch.length === 0) this.#beginBatch(plan);
    const pool = this.#pool;
    const needsKeys =
      pool.length < BATCH_KEYS_MAX &&
      pool.reduce((sum, { key }) => sum + key.length, 0) < POOL_NAME_BYTES_MAX / 2 &&
      pool.reduce((sum, { bytes }) => sum + bytes, 0) < plan.bytes;
    const isAwaited = plan.awaitsSweeps && this.#sample?.histogram.isComplete !== true;
    if (this.#maySample && (needsKeys || isAwaited)) this.#takeSample();
  }

  #takeSample(): void {
    if (this.#isSampling || this.#source.candidates.count === 0) return;
    this.#isSampling = true;
    this.#sampler.next((sample) => {
      if (this.#isStopped) return;
      this.#isSampling = false;
      this.#sample = sample;
      this.#sampledMs = this.#source.node.env.monotonicMs();
      this.#unfiltered = sample.keys;
      this.#maySample = !sample.isLast;
      this.#continue();
    });
  }

  #fillPool(plan: EvictionPlan): void {
    const byName = new Map([...this.#pool, ...coldKeysOf(this.#unfiltered, plan)].map((key) => [nameOf(key), key]));
    for (const key of this.#batch) byName.delete(nameOf(key));
    const keys = [...byName.values()].sort(coldestFirst).slice(0, POOL_KEYS_MAX);
    this.#pool = firstKeys(keys, POOL_NAME_BYTES_MAX, ({ key }) => key.length);
    this.#unfiltered = [];
  }

  #beginBatch(plan: EvictionPlan): void {
    if (this.#pool.length === 0 || plan.share === 0) return;
    const keys = firstKeys(this.#pool.slice(0, BATCH_KEYS_MAX), plan.bytes, ({ bytes }) => bytes);
    this.#batch = firstKeys(keys, MEASURED_KEYS_MAX, ({ isSizeGuessed }) => (isSizeGuessed ? 1 : 0));
    this.#pool = this.#pool.slice(this.#batch.length);
    this.#fetch(this.#batch.map(({ slot, key }) => ({ slot, key, metadataOnly: true })));
  }

  #fetch(rows: readonly RowToFetch[]): void {
    const { keyspace, candidates } = this.#source;
    const onFetched = (pins: Pins): void => {
      this.#pins.push(pins);
      if (this.#isStopped) return this.#endBatch(false);
      const missing: RowToFetch[] = [];
      this.#batch = candidates.measure(this.#batch, missing);
      if (missing.length > 0 && this.#pins.length < FETCHES_MAX) return this.#fetch(missing);
      this.#services.confirmSettings((areCurrent) => this.#propose(areCurrent ? this.#recheckBatch() : []));
    };
    keyspace.fetch(rows, onFetched, "background");
  }

  #endBatch(hasEvicted: boolean): void {
    for (const pins of this.#pins.splice(0)) pins.release();
    this.#batch = [];
    if (hasEvicted) this.#services.onEvicted();
    this.#mayEvict = hasEvicted;
    this.#maySample ||= hasEvicted;
    this.#continue();
  }

  /** The settings and the sizes may have changed since the batch was chosen, and its keys may have been used. */
  #recheckBatch(): readonly Candidate[] {
    const plan = this.#replica.leads ? this.#plan() : undefined;
    if (plan === undefined) return [];
    const { node, keyspace, candidates } = this.#source;
    const nowMs = node.clock.timeMs();
    const keys = this.#batch.filter(
      (one) =>
        keyspace.metadata(one.slot, latin1Bytes(one.key))?.version === one.version &&
        bucketOf(candidates.scoreOf(one, nowMs)) >= plan.cutoff,
    );
    // If one key frees more than a shard should, about one shard evicts such a key, and not every shard.
    if (keys[0] !== undefined && bytesOf(keys[0]) > plan.bytes && this.#services.random() >= plan.share) return [];
    return firstKeys(keys, plan.bytes, bytesOf);
  }

  /** This ignores `canSubmit`, because writers that keep the queue full must not hold eviction up. */
  #propose(keys: readonly Candidate[]): void {
    if (keys.length === 0) return this.#endBatch(false);
    let [pending, hasEvicted] = [keys.length, false];
    const complete = (reply?: Reply): void => {
      hasEvicted ||= reply?.type === "integer" && reply.value === 1;
      pending -= 1;
      if (pending === 0) this.#endBatch(hasEvicted);
    };
    const { needsTtl } = this.#source.candidates;
    for (const { slot, key, version } of keys) {
      const args = [latin1Bytes(key), encodeEvictionCondition({ version, needsTtl })];
      this.#replica.submitWrite(new InternalRequest(EVICT_KEY, args, complete, slot), args);
    }
  }
}
