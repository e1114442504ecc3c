/* Offers a mirror's views and rounds to code that works with promises. */

import type { MirrorView, RoundChanges, RoundFeed } from "../../core/archive/index.ts";
import { bytesEqual, DATABASES, SLOT_COUNT } from "../../core/base/index.ts";
import { fillPageName, PAGE_NAME_BYTES } from "../../core/execution/state-machine/index.ts";
import type { KeyedRow } from "../../core/storage/store/index.ts";
import { PageLoader, type StoredKey } from "../data/index.ts";
import { extrasOf, runTask } from "../scratch/index.ts";
import type { ChangedKey, MirrorFeed, MirrorPosition, MirrorRound, MirrorState } from "./mirror-types.ts";

const ALL_SLOTS = { from: 0, to: SLOT_COUNT - 1 };
const NO_PAGES: ReadonlySet<number> = new Set();

const storedKeyOf = ({ slot, key, row: { kind, expiresAtMs, payload } }: KeyedRow): StoredKey => ({
  slot,
  key,
  kind,
  expiresAtMs,
  payload,
});

function readersOf(view: MirrorView): Pick<MirrorState, "row" | "pages"> {
  const loaders: PageLoader[] = [];
  return {
    async row({ database, slot, key }) {
      const row = await runTask(view.row(database, slot, key));
      return row && storedKeyOf({ slot, key, row });
    },
    pages(database) {
      loaders[database] ??= new PageLoader(async (refs) => {
        const names = refs.map(({ slot, valueId, page }) => ({
          slot,
          name: fillPageName(new Uint8Array(PAGE_NAME_BYTES), valueId, page),
        }));
        return (await runTask(view.pages(database, names))).map((page) => page ?? undefined);
      });
      return loaders[database];
    },
  };
}

/** The mirror must not have advanced since it has pinned the view. */
export function stateOf(view: MirrorView): MirrorState {
  const { shards } = view;
  const { scripts, functions, indexes } = extrasOf(shards, undefined);
  return {
    ...readersOf(view),
    scripts,
    functions,
    indexes,
    isStandby: shards.some(({ machine }) => machine.fence.current?.isStandby === true),
  };
}

const differ = (one: readonly Uint8Array[], other: readonly Uint8Array[]): boolean =>
  one.length !== other.length || one.some((text, at) => !bytesEqual(text, other[at] as Uint8Array));

const sorted = (texts: readonly Uint8Array[]): Uint8Array[] =>
  texts.toSorted((one, other) => Buffer.compare(one, other));

function feedOf(feed: RoundFeed): MirrorFeed {
  return {
    resets: feed.resets,
    async *written(wants) {
      for (const part of feed.written(wants)) {
        yield (await runTask(part)).map(({ database, slot, key, row, writes }) => ({
          database,
          slot,
          key,
          row: row && storedKeyOf({ slot, key, row }),
          writes,
        }));
      }
    },
    async *kept(database) {
      for (const part of feed.kept(database))
        yield (await runTask(part)).map((keyed) => ({ ...keyed, database, row: storedKeyOf(keyed) }));
    },
  };
}

export function roundOf(changes: RoundChanges, previous: MirrorState, position: MirrorPosition): MirrorRound {
  const after = stateOf(changes.after);
  // Scripts are ordered by their last use, and a use is not a change.
  const hasNewScripts = differ(sorted(previous.scripts), sorted(after.scripts));
  const hasNewFunctions = differ(previous.functions, after.functions);
  const hasNewIndexes =
    previous.indexes.length !== after.indexes.length ||
    previous.indexes.some(
      ({ args, aliases }, at) =>
        differ(args, after.indexes[at]?.args ?? []) || differ(aliases, after.indexes[at]?.aliases ?? []),
    );
  return {
    position,
    hasChanges: !changes.isEmpty || hasNewScripts || hasNewFunctions || hasNewIndexes,
    swaps: changes.swaps,
    cleared: changes.cleared,
    before: { ...previous, ...readersOf(changes.before) },
    after,
    feed: feedOf(changes.feed),
    hasNewScripts,
    hasNewFunctions,
    hasNewIndexes,
    async *keys() {
      for (const part of changes.keys()) {
        yield (await runTask(part)).map(({ database, slot, key, row, pages }) => ({
          database,
          slot,
          key,
          row: row && storedKeyOf({ slot, key, row }),
          changedPages: pages && ((valueId: number) => pages.get(valueId) ?? NO_PAGES),
        }));
      }
    },
  };
}

export async function* keysOf(view: MirrorView): AsyncGenerator<ChangedKey[]> {
  for (let database = 0; database < DATABASES; database += 1) {
    for (const part of view.keys(database, ALL_SLOTS)) {
      const rows = (await runTask(part)).map(storedKeyOf);
      yield rows.map((row) => ({ database, slot: row.slot, key: row.key, row, changedPages: undefined }));
    }
  }
}
