import { coverageProbe, type Term } from "../../base/index.ts";
import type { Env } from "../../env/index.ts";
import { isAppend, type RaftCore } from "../../raft/index.ts";
import type { CatchUp } from "../../replication/leadership/index.ts";
import type { Replica } from "../../replication/replica/index.ts";
import type { Log } from "../../storage/wal/index.ts";

/**
 * A lagging replica takes no more appends while its unapplied entries exceed this share of the WAL's usual limit. That
 * is 4 MiB, which is enough to fetch rows ahead.
 */
const UNAPPLIED_SHARE = 1 / 64;
/** Beyond this limit, for all groups together, an append is dropped, and its leader sends the entries again. */
export const DEFERRED_BYTES_MAX: number = 32 * 1024 * 1024;
/** A waiting append counts as at least this large, which bounds their number. */
const APPEND_BYTES_MIN = 4_096;

interface Dependencies {
  readonly env: Pick<Env, "requestIteration">;
  readonly raft: Pick<RaftCore, "step">;
  readonly log: Pick<Log, "last" | "room">;
  readonly catchUp: Pick<CatchUp, "dueIndexOf">;
}

const bytesOf = (message: Uint8Array): number => Math.max(APPEND_BYTES_MIN, message.length);

/**
 * Flow control for a replica that is far behind, and receives entries faster than it applies them. They would use up
 * the memory that the Raft core has for all groups. So its appends wait here, as if the network had delayed them, and
 * the leader's window of unacknowledged appends holds back the rest.
 */
export class DeferredAppends {
  readonly #deps: Dependencies;
  readonly #queues: Map<Replica, { readonly term: Term; readonly messages: Uint8Array[] }> = new Map();
  #bytes = 0;

  constructor(deps: Dependencies) {
    this.#deps = deps;
  }

  get isEmpty(): boolean {
    return this.#queues.size === 0;
  }

  /** Passes a message to the Raft core, now or later. */
  step(replica: Replica, message: Uint8Array): void {
    const waits = (this.#queues.has(replica) || this.#mustWait(replica)) && isAppend(message);
    if (!waits) return this.#deps.raft.step(replica.group, message);
    if (this.#bytes + bytesOf(message) > DEFERRED_BYTES_MAX) return;
    coverageProbe("replica: append deferred");
    const queue = this.#queues.get(replica) ?? { term: replica.term, messages: [] };
    this.#queues.set(replica, queue);
    queue.messages.push(new Uint8Array(message));
    this.#bytes += bytesOf(message);
  }

  /** Call this after entries have been applied. */
  runIteration(): void {
    for (const [replica, { term, messages }] of this.#queues) {
      const isObsolete = !replica.serves || replica.term !== term;
      if (!isObsolete && this.#mustWait(replica)) continue;
      this.#queues.delete(replica);
      for (const message of messages) {
        this.#bytes -= bytesOf(message);
        if (!isObsolete) this.#deps.raft.step(replica.group, message);
      }
      this.#deps.env.requestIteration();
    }
  }

  /** A replica whose log is current never waits, because commits may depend on it. */
  #mustWait(replica: Replica): boolean {
    const { log, catchUp } = this.#deps;
    if (replica.unappliedBytes <= UNAPPLIED_SHARE * log.room.usualBytes) return false;
    return replica.serves && log.last(replica.group) < catchUp.dueIndexOf(replica.group);
  }
}
