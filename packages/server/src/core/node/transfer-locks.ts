import type { Env } from "../env/index.ts";
import type { TransferHolder } from "../replication/replica/index.ts";

type Direction = "send" | "receive";

/** An interrupted transfer with this many chunks goes first, because they could expire during another long transfer. */
const PRECEDENCE_CHUNKS_MIN = 32;
/** Other transfers wait for it this long, which allows for its backoff and an election. */
const PRECEDENCE_MS = 10_000;
/** Waiting replicas ask more often than this. After a longer gap, the lock was held or the peer was away. */
const CLAIM_GAP_MS = 5_000;

interface Holders {
  all(): readonly TransferHolder[];
  /** The cluster map and the coordinator have few rows, and must not wait for a large shard. They need no lock. */
  isExempt(holder: TransferHolder): boolean;
}

/** Limits a node to one outgoing and one incoming transfer of a shard's snapshot at a time. */
export class TransferLocks {
  /** The replica whose transfer was interrupted most recently. */
  #interrupted: TransferHolder | undefined;
  readonly #holders: Record<Direction, TransferHolder | undefined> = { send: undefined, receive: undefined };
  /** The current series of claims that have found the lock free. */
  readonly #claims: Partial<Record<Direction, { readonly firstMs: number; readonly lastMs: number }>> = {};
  readonly #env: Pick<Env, "monotonicMs">;
  readonly #replicas: Holders;

  constructor(env: Pick<Env, "monotonicMs">, replicas: Holders) {
    this.#env = env;
    this.#replicas = replicas;
  }

  /** Takes the lock. Returns false if another replica holds it, or may be about to resume its transfer. */
  claim(direction: Direction, replica: TransferHolder): boolean {
    if (this.#replicas.isExempt(replica)) return true;
    const holder = this.#holders[direction];
    if (holder !== undefined && holder !== replica) return false;
    if (holder === undefined && this.#mustYield(direction, replica)) return false;
    this.#holders[direction] = replica;
    return true;
  }

  #mustYield(direction: Direction, replica: TransferHolder): boolean {
    const goesFirst = (one: TransferHolder): boolean => one.resumableChunks(direction) >= PRECEDENCE_CHUNKS_MIN;
    if (goesFirst(replica) || !this.#replicas.all().some(goesFirst)) return false;
    const nowMs = this.#env.monotonicMs();
    const claims = this.#claims[direction];
    const firstMs = claims !== undefined && nowMs - claims.lastMs < CLAIM_GAP_MS ? claims.firstMs : nowMs;
    this.#claims[direction] = { firstMs, lastMs: nowMs };
    return nowMs - firstMs < PRECEDENCE_MS;
  }

  /**
   * Records that a replica keeps its engine snapshot open in order to resume an interrupted transfer, and closes the
   * one that another replica has kept. An open engine snapshot keeps overwritten rows on disk, so one is the limit.
   */
  holdsSnapshot(replica: TransferHolder): void {
    if (this.#replicas.isExempt(replica)) return;
    if (this.#interrupted !== replica) this.#interrupted?.closeKeptSnapshot();
    this.#interrupted = replica;
  }

  release(direction: Direction, replica: TransferHolder): void {
    if (this.#holders[direction] === replica) this.#holders[direction] = undefined;
  }
}
