import type { RespAddress } from "../../remote/address.ts";
import type { RetryOptions } from "../data/index.ts";
import type { ObjectStore } from "../objects/index.ts";
import type { Wanted } from "./promote-extras.ts";
import type { Reporter } from "./promote-release.ts";

export interface PromotionJob {
  /** The source is undefined if it is lost. Only then may the archive be undefined too. */
  readonly source: RespAddress | undefined;
  readonly objects: ObjectStore | undefined;
  readonly target: RespAddress;
  readonly wanted: Wanted;
  /** A loaded target is promoted although some of its keys may be wrong. */
  readonly isForced: boolean;
  /** The source sends its clients away once the target is open. */
  readonly demotes: boolean;
  readonly retry: RetryOptions;
  readonly monitor: Reporter;
  readonly signal: AbortSignal;
}

export interface Promoted {
  /** The target has all writes that the source had acknowledged at this time. It is undefined if it was open already. */
  readonly timeMs: number | undefined;
  readonly users: number;
  /** Why some keys may be wrong. */
  readonly doubt: string | undefined;
}
