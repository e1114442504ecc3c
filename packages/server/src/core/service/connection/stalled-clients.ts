import { BACKLOG_BYTES_EXEMPT, BACKLOG_BYTES_MAX, type Client, type SharedState, STALL_MS_MAX } from "./state/index.ts";

const CLOSED = "a client was closed because it kept sending commands that could not be run";
const UNREAD = "it does not read its replies";
const BLOCKED = "it waits in a blocking command";
const ADVICE = "send smaller pipelines, or read replies while sending";

/**
 * Supervises the clients that keep sending while their commands cannot start (see `InputBacklog`). It lets their
 * backlogs grow as time passes, and closes the clients that stay stalled with a full backlog.
 */
export class StalledClients {
  /** The number of clients that were closed since the start of the process. */
  closed = 0;
  readonly #shared: SharedState;

  constructor(shared: SharedState) {
    this.#shared = shared;
  }

  /** Returns true if the next tick must not be skipped, because a backlog is growing or waits for its timeout. */
  tick(nowMs: number): boolean {
    const { backlogs } = this.#shared;
    if (backlogs.stalled.size === 0) return false;
    const overdue: Client[] = [];
    let isWaiting = false;
    for (const client of backlogs.stalled) {
      const { backlog } = client;
      backlog.tick(nowMs);
      if (backlog.bytes <= BACKLOG_BYTES_EXEMPT) continue;
      isWaiting = true;
      if (backlog.stalledMs >= STALL_MS_MAX) overdue.push(client);
      // The client's allowance has grown with time, or other clients have released memory.
      if (backlog.acceptsMore) client.wake();
    }
    this.#closeAtLimits(overdue);
    return isWaiting;
  }

  /** Closes the clients with the largest backlogs first, which may free enough memory to spare the others. */
  #closeAtLimits(overdue: Client[]): void {
    const { backlogs } = this.#shared;
    overdue.sort((left, right) => right.backlog.bytes - left.backlog.bytes);
    for (const client of overdue) {
      if (!client.backlog.isFull) {
        if (backlogs.isFull) this.#close(client, "all clients together", backlogs.bytesMax);
      } else if (client.isAuthenticated) this.#close(client, "one client", BACKLOG_BYTES_MAX);
      else this.#close(client, "an unauthenticated client", BACKLOG_BYTES_EXEMPT);
    }
  }

  #close(client: Client, limitOf: string, limitBytes: number): void {
    this.closed += 1;
    const cause = client.blockedBy === undefined ? UNREAD : BLOCKED;
    const message = `${CLOSED}: ${cause}, and the input buffer of ${limitOf} is full; ${ADVICE}`;
    this.#shared.node.warnRateLimited(`input backlog of ${limitOf}`, message, {
      client: client.publicId,
      name: client.name,
      remote: client.socket.remoteAddress,
      bufferedBytes: client.backlog.bytes,
      limitBytes,
      closedSinceStart: this.closed,
    });
    client.kill();
  }
}
