import type { GroupId } from "../../../base/index.ts";
import type { Reply } from "../../../execution/commands/index.ts";
import type { InFlightRequest } from "./in-flight-request.ts";
import { ReadWindow } from "./read-window.ts";

/**
 * Counts one client's requests in flight to each shard, so that they take effect in the order in which they were sent.
 * Several reads or several writes may be in flight together, but never reads and writes.
 */
export class ShardOrder {
  /** The numbers of requests in flight, indexed by shard. */
  readonly #reads: number[] = [];
  readonly #writes: number[] = [];
  readonly #readWindow: ReadWindow = new ReadWindow();

  mayStart({ group, write }: InFlightRequest): boolean {
    if (write) return (this.#reads[group] ?? 0) === 0;
    return (this.#writes[group] ?? 0) === 0 && this.#readWindow.mayStart;
  }

  /** Records that a request is sent to its shard. For a read, this may be a repetition. */
  started({ group, write }: InFlightRequest): void {
    const inFlight = write ? this.#writes : this.#reads;
    inFlight[group] = (inFlight[group] ?? 0) + 1;
    if (!write) this.#readWindow.started();
  }

  completed({ group, write, reply }: InFlightRequest): void {
    const inFlight = write ? this.#writes : this.#reads;
    inFlight[group] = (inFlight[group] as number) - 1;
    if (!write) this.#readWindow.completed(reply as Reply);
  }

  /**
   * Adds the shard to `written` for a write that is part of a multi-shard command. The write is not counted as in
   * flight, because no other command of the client runs meanwhile.
   */
  wrote(group: GroupId): void {
    this.#writes[group] ??= 0;
  }

  /** The shards that the client has written to, for WAIT. */
  get written(): GroupId[] {
    return [...this.#writes.keys()].filter((group) => this.#writes[group] !== undefined) as GroupId[];
  }
}
