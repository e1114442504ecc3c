import type { Slot } from "../../../core/base/index.ts";
import type { RowKind } from "../../../core/storage/store/index.ts";
import type { Command, PageLoader, Source } from "../../data/index.ts";
import type { TtlHolder } from "../../replay/held-ttls.ts";
import type { ValuePages } from "./value-pages.ts";

/** A key's row as it is stored, and the pages of its database at the same log position. */
export interface KeyVersion {
  readonly kind: RowKind;
  readonly expiresAtMs: number;
  readonly payload: Uint8Array;
  readonly pages: PageLoader;
}

export interface KeyChange {
  readonly slot: Slot;
  /** The name in the commands, which all contain this very object. It need not be the stored name. */
  readonly key: Uint8Array;
  /** What the target holds. Undefined if that is nothing or is unknown. */
  readonly before: KeyVersion | undefined;
  readonly after: KeyVersion | undefined;
  /**
   * Includes the numbers of all pages of the new version's value id that were put or edited between the versions.
   * Undefined if they are unknown.
   */
  readonly writtenPages: ReadonlySet<number> | undefined;
}

export interface ChangeTarget {
  readonly server: Pick<Source, "hasFieldExpiry" | "whyUnavailable">;
  readonly ttls: Pick<TtlHolder, "hold">;
}

/** Two versions of a value with the same value id. */
export interface ValueChange {
  readonly before: ValuePages;
  readonly after: ValuePages;
  readonly written: ReadonlySet<number>;
}

/**
 * Yields commands without the key. It may return "whole" at any point, if the rest of the change cannot be expressed
 * in commands or would cost more than the whole value.
 */
export type Difference = AsyncGenerator<Command, "done" | "whole">;
