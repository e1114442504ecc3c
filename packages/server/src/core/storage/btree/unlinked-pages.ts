import { overflowCountAt, overflowPageAt } from "./entry-body.ts";
import { childAt, entryCountOf, heightOf } from "./page.ts";
import { isPageMap, listsMaps, mappedPages } from "./page-map.ts";

/**
 * The root of a subtree that has been removed from its tree. The subtree's pages are garbage-collected in the
 * background, because they can be found only by reading their parents.
 */
export interface UnlinkedPage {
  readonly page: number;
  /** True if the page may have children or overflow pages, so that it must be read before it is deleted. */
  readonly mayHaveLinks: boolean;
  /** True if leaves of the subtree may have overflow pages. */
  readonly hasOverflowPages: boolean;
}

/** Returns the children and overflow pages that an unlinked page references, for garbage collection. */
export function pagesBelow(page: Uint8Array, hasOverflowPages: boolean): UnlinkedPage[] {
  if (isPageMap(page))
    return mappedPages(page).map((number) => ({
      page: number,
      mayHaveLinks: listsMaps(page),
      hasOverflowPages: false,
    }));
  const height = heightOf(page);
  const below: UnlinkedPage[] = [];
  for (let i = 0, entries = entryCountOf(page); i < entries; i += 1) {
    for (let at = 0, count = overflowCountAt(page, i); at < count; at += 1)
      below.push({ page: overflowPageAt(page, i) + at, mayHaveLinks: false, hasOverflowPages: false });
    if (height > 0)
      below.push({ page: childAt(page, i), mayHaveLinks: height > 1 || hasOverflowPages, hasOverflowPages });
  }
  return below;
}
