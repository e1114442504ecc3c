/** Writes the pages of a large value so that the command's last step, which must not pause, copies no bytes. */

import { coverageProbe, type Paging, type Slot, type Steps } from "../../../../base/index.ts";
import type { StagedPages } from "../../../../storage/store/index.ts";
import type { CollectionPages } from "./row-access.ts";

/** The changed pages of one value, by number. A page that is null is deleted. */
export interface PageWrites {
  readonly slot: Slot;
  readonly valueId: number;
  readonly pages: ReadonlyMap<number, Uint8Array | null>;
  /** The result of `stagePages`, if that has run. */
  staged: StagedPages<number> | undefined;
}

/** The bytes of pages that one step copies. */
export const stepBytesOf = ({ stepElements, stringPageBytes }: Paging): number => stepElements * stringPageBytes;

/** Copies the pages into the store's format, if they fill more than one step. This changes and charges nothing. */
export function* stagePages(store: CollectionPages, writes: PageWrites): Steps {
  const stepBytes = stepBytesOf(store.paging);
  let bytes = 0;
  for (const page of writes.pages.values()) if ((bytes += page?.length ?? 0) > stepBytes) break;
  const staged = bytes > stepBytes ? store.stagePages?.(writes.slot, writes.valueId) : undefined;
  if (staged === undefined) return;
  coverageProbe("state machine: pages are staged");
  for (const [number, page] of writes.pages) {
    if (page === null) continue;
    if (bytes > stepBytes) {
      bytes = 0;
      yield;
    }
    staged.add(number, page);
    bytes += page.length;
  }
  writes.staged = staged;
}

/** As with `CollectionPages.putPage`, all lookups must have succeeded first. */
export function putPages(store: CollectionPages, { slot, valueId, pages, staged }: PageWrites): void {
  staged?.commit();
  for (const [number, page] of pages)
    if (staged === undefined || page === null) store.putPage(slot, valueId, number, page);
}
