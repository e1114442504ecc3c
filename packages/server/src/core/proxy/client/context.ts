import type { RateLimitedLog } from "../../base/index.ts";
import type { ProxyCounts, ProxyEnv, ProxyLimits } from "../options.ts";
import type { Sites } from "../sites/index.ts";

/** A part of a client's work that may wait for input, for a node or for time. */
export type Task<Result = void> = Generator<void, Result, void>;

/** What all clients of a proxy share. */
export interface Shared {
  readonly env: ProxyEnv;
  readonly log: RateLimitedLog;
  readonly limits: ProxyLimits;
  readonly counts: ProxyCounts;
  readonly sites: Sites;
  readonly requiresPassword: boolean;
  /** The clients that wait for time to pass. The next tick removes and resumes each. */
  readonly sleepers: Set<{ resume(): void }>;
}
