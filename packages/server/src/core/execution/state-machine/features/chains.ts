import { ByteWriter, mark, u32At } from "../../../base/index.ts";
import { NEEDS_COORDINATOR, needsCoordinator, type Reply } from "../../commands/index.ts";
import { type CommandView, NO_CHAIN } from "../entry.ts";
import type { CommandGuard, ShardFeature, ShardState, SystemRowWriter } from "../feature.ts";

/**
 * The number of broken chains that a shard remembers. It decides how entries are applied, so it must be the same on all
 * replicas for ever. A chain matters only until its writes in flight have been applied, and a node has at most 8,192.
 */
const BROKEN_CHAINS_MAX = 16_384;

/** The system row with the broken chains: a u32 for each, oldest first. */
const ROW = "chains";

/**
 * Keeps the order of a connection's pipelined writes, which share a chain id. A write that the shard escalates runs later
 * on the coordinator, so the shard must not run the writes after it. The escalation therefore breaks the chain, and the
 * rest of it is escalated as well. The connection then continues with a new chain.
 *
 * The guard must come after that of the sessions, so that a retry gets its stored reply, and before any guard that
 * escalates commands.
 */
export class ChainFeature implements ShardFeature, CommandGuard {
  readonly operations: ShardFeature["operations"] = {};
  readonly guard: CommandGuard = this;
  readonly #chainsMax: number;
  readonly #broken: Set<number> = new Set();
  /** The same chains as a ring buffer. Once it is full, the oldest one is at `#oldest`. */
  readonly #ring: number[] = [];
  #oldest = 0;
  #isDirty = false;

  constructor({ keyspace }: Pick<ShardState, "keyspace">, chainsMax: number = BROKEN_CHAINS_MAX) {
    this.#chainsMax = chainsMax;
    const row = keyspace.system(ROW);
    if (row !== undefined) for (let at = 0; at < row.length; at += 4) this.#remember(u32At(row, at));
  }

  before({ chain }: CommandView): Reply | undefined {
    if (this.#ring.length === 0 || chain === NO_CHAIN || !this.#broken.has(chain)) return undefined;
    mark("chain: later write escalated");
    return NEEDS_COORDINATOR;
  }

  after({ chain }: CommandView, reply: Reply): void {
    if (chain === NO_CHAIN || !needsCoordinator(reply)) return;
    this.#remember(chain);
    this.#isDirty = true;
  }

  #remember(chain: number): void {
    this.#broken.add(chain);
    if (this.#ring.length < this.#chainsMax) {
      this.#ring.push(chain);
      return;
    }
    mark("chain: forgotten");
    this.#broken.delete(this.#ring[this.#oldest] as number);
    this.#ring[this.#oldest] = chain;
    this.#oldest = (this.#oldest + 1) % this.#chainsMax;
  }

  save({ put }: SystemRowWriter): void {
    if (!this.#isDirty) return;
    this.#isDirty = false;
    const { length } = this.#ring;
    const out = new ByteWriter(4 * length);
    for (let at = 0; at < length; at += 1) out.u32(this.#ring[(this.#oldest + at) % length] as number);
    put(ROW, out.view());
  }
}
