import type { RateLimitedLog } from "../../base/index.ts";
import type { ScriptRoutes } from "../../service/dispatch/scripts/index.ts";
import type { Lanes } from "../lanes/index.ts";
import type { ProxyCounts, ProxyEnv, ProxyLimits, ProxyOptions } from "../options.ts";
import type { WriteOrder } from "../order/index.ts";
import type { Cancellations, Sites } from "../sites/index.ts";
import type { HedgeBudget } from "./hedge-budget.ts";

/** A part of a client's work that may wait for input, for a node or for time. */
export type Task<Result = void> = Generator<void, Result, void>;

/** A client, as far as the things that it waits for know it. */
export interface Waiter {
  /** It has a command to run, and not just one that waits for an element. */
  readonly isUrgent: boolean;
  /** It has disconnected, or has closed its side and may not be reading any more. */
  readonly mayBeGone: boolean;
  /** It waits in SHERD.AWAIT or WAIT. */
  readonly isBlocked: boolean;
  /** Call this before more is done for a stalled job. If it returns true, the job ends at its next yield. */
  abandonIfTimedOut(): boolean;
  resume(): void;
}

/** What all clients of a proxy share. */
export interface Shared {
  readonly env: ProxyEnv;
  /** The proxy's id as a sentinel. */
  readonly id: string;
  readonly namedAddresses: NonNullable<ProxyOptions["namedAddresses"]>;
  readonly log: RateLimitedLog;
  readonly limits: ProxyLimits;
  readonly counts: ProxyCounts;
  readonly sites: Sites;
  readonly order: WriteOrder;
  readonly cancellations: Cancellations;
  readonly hedges: HedgeBudget;
  readonly lanes: Lanes;
  /** What the lanes have shown about the shards that each script uses. */
  readonly scripts: ScriptRoutes;
  readonly clients: { readonly size: number };
  readonly requiresPassword: boolean;
  readonly isRouting: boolean;
  readonly orderedPipelines: ProxyOptions["orderedPipelines"];
  /** The clients that wait for time to pass. The next tick removes and resumes each. */
  readonly sleepers: Set<Waiter>;
  readonly handshakes: {
    /** Runs the handshake when it is the waiter's turn. */
    run(waiter: Waiter, handshake: () => Task): Task;
  };
}
