import type { Input, LaneAccess, Output, PendingWrites, RoundCosts, Shared, Upstream } from "../client/index.ts";
import type { Endpoint } from "../wire/index.ts";

/** The client for which a job runs. */
export interface Caller {
  readonly shared: Shared;
  readonly input: Input;
  readonly output: Output;
  readonly upstream: Upstream;
  readonly writes: PendingWrites;
  readonly lanes: LaneAccess;
  readonly costs: RoundCosts;
  /** Where the client has reached the proxy. It is undefined for a Unix socket. */
  readonly endpoint: Endpoint | undefined;
  /** No more input will come: the client has closed its side (`ended`), or the proxy is stopping (`draining`). */
  readonly ending: "ended" | "draining" | undefined;
  /** When the client closed its side. It is infinite while it has not, or if the client has probably timed out. */
  readonly halfClosedMs: number;
  /** The job has sent a write whose reply the client lacks. Closing the client now could make it send the write again. */
  mustFinish: boolean;
  /** The job waits in SHERD.AWAIT or WAIT, which may be interrupted at any time by dropping the connection. */
  isBlocked: boolean;
  /** The last blocking command has found an element, so the next one probably will too. */
  isBusyWorker: boolean;
  /** The job has answered all input. It must yield the result, and is resumed when there is more. */
  awaitInput(): void;
  /** Starts no further job, and closes the socket after the replies. */
  close(): void;
}
