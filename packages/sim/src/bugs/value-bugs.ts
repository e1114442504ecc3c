import type { CollectionPages, CommandContext, CommandSpec, RowEdit } from "sherd/core/execution/commands";
import { type CommandOf, replaceMethods, type Sabotage } from "../node/index.ts";

type Make = (pages: CollectionPages, wallMs: () => number) => Partial<CollectionPages>;

/** Overrides page operations with those of `make` for one command family. Each process has one wrapper object. */
const family = (name: string, make: Make): Sabotage => ({
  commands: (commandOf: CommandOf, wallMs) => {
    const changed = new WeakMap<CollectionPages, CollectionPages>();
    const valuesOf = ({ pages: values }: CommandContext): CollectionPages => {
      const known = changed.get(values) ?? replaceMethods(values, make(values, wallMs));
      changed.set(values, known);
      return known;
    };
    return (opcode) => {
      const spec: CommandSpec | undefined = commandOf(opcode);
      const { run } = spec ?? {};
      if (spec === undefined || run === undefined || spec.family !== name) return spec;
      return {
        ...spec,
        run: (context, slot, args) => run(replaceMethods(context, { pages: valuesOf(context) }), slot, args),
      };
    };
  },
});

/** Each process hashes fields with its own seed. */
export const hashSeedPerProcess: Sabotage = family("hash", (_, wallMs) => ({
  seedsOf: () => [Math.floor(wallMs()), 1],
}));

/** SHERD.MRESTORE, which builds its rows itself, does the same. */
export const batchSeedPerProcess: Sabotage = family("generic", (_, wallMs) => ({
  seedsOf: () => [Math.floor(wallMs()), 1],
}));

/** Hash fields expire by the local clock of the host that applies the entry. */
export const fieldsByLocalClock: Sabotage = {
  commands: (commandOf, wallMs) => (opcode) => {
    const spec = commandOf(opcode);
    const { run } = spec ?? {};
    if (spec === undefined || run === undefined || spec.family !== "hash") return spec;
    const lives = (expiresAtMs: number): boolean => expiresAtMs === 0 || expiresAtMs > wallMs();
    return { ...spec, run: (context, slot, args) => run(replaceMethods(context, { isUnexpired: lives }), slot, args) };
  },
};

/** The command adds its TTL to the local clock of the host that applies the entry. */
export const byLocalClock = (name: string): Sabotage => ({
  commands: (commandOf, wallMs) => (opcode) => {
    const spec = commandOf(opcode);
    const { run } = spec ?? {};
    if (spec === undefined || run === undefined || spec.name !== name) return spec;
    return {
      ...spec,
      run: (context, slot, args) => run(replaceMethods(context, { nowMs: Math.floor(wallMs()) }), slot, args),
    };
  },
});

/** Some hosts do not write a new page of a set. */
export const pageForgotten: Sabotage = family("set", (values, wallMs) => ({
  putPage: (...page) => (Math.floor(wallMs()) % 8 > 0 ? values.putPage(...page) : undefined),
}));

/** Only some hosts free the pages that LTRIM unlinks. */
export const unlinkedPagesKept: Sabotage = family("list", (values, wallMs) => ({
  unlink: (...cut) => (Math.floor(wallMs()) % 2 === 0 ? values.unlink(...cut) : undefined),
}));

/** COPY, MOVE and RENAME reuse the most recently allocated value id, identically on every replica. */
export const copyReusesId: Sabotage = family("generic", (values) => ({
  allocateValueId: () => Math.max(1, values.allocateValueId() - 1),
}));

/** A copy in steps loses its first staged page. */
export const stagedPageLost: Sabotage = family("generic", (values) => ({
  stagePages(slot, id) {
    const staged = values.stagePages?.(slot, id);
    let count = 0;
    return staged && { ...staged, add: (...page) => ((count += 1) > 1 ? staged.add(...page) : undefined) };
  },
}));

/** Lower page numbers of a string are page maps (docs/formats/values.md). */
const FIRST_DATA_PAGE = 2 ** 20;

/** No replica edits a data page of a string in place. */
export const stringEditLost: Sabotage = family("string", (pages) => ({
  editPage: (slot, id, edit) => (edit.number < FIRST_DATA_PAGE ? pages.editPage(slot, id, edit) : undefined),
}));

/** No replica edits a page map in place. */
export const stringMapForgotten: Sabotage = family("string", (pages) => ({
  editPage: (slot, id, edit) => (edit.number < FIRST_DATA_PAGE ? undefined : pages.editPage(slot, id, edit)),
}));

/** No replica frees the pages that LTRIM unlinks. */
export const pagesLeaked: Sabotage = family("list", () => ({ unlink: () => undefined }));

/**
 * A hash that has wrapped around takes its overflow pages for free. Their second byte is text, where other pages have
 * the length of their keys. Overwriting those too could give a tree a cycle, and the run would never end.
 */
export const pageNumberReused: Sabotage = family("hash", (pages) => ({
  isPageFree(...name) {
    const isFree = pages.isPageFree(...name);
    return isFree === false ? (pages.page(...name)?.[1] ?? 0) >= 0x20 : isFree;
  },
}));

/** Value ids come from a counter of the process instead of replicated state. */
export const valueIdsPerProcess: Sabotage = family("sorted-set", (_, wallMs) => {
  let last = Math.floor(wallMs());
  return {
    allocateValueId() {
      last += 1;
      return last;
    },
  };
});

/** One XADD in eight takes its timestamp from the local clock of the host that applies it. */
export const entriesByLocalClock: Sabotage = {
  commands: (commandOf, wallMs) => (opcode) => {
    const spec = commandOf(opcode);
    const { run } = spec ?? {};
    if (spec === undefined || run === undefined || spec.name !== "xadd") return spec;
    return {
      ...spec,
      run: (context, slot, args) =>
        run(isEighth(context) ? replaceMethods(context, { nowMs: Math.floor(wallMs()) }) : context, slot, args),
    };
  },
};

/**
 * The size of the stream metadata that follows the B+trees: two ids, the count of added entries and the next number.
 */
const STREAM_ADDED_BYTES = 44;

/** When a stream is modified in place, some hosts write the new entry but do not update the stream's last id. */
export const lastIdForgotten: Sabotage = {
  commands: (commandOf, wallMs) => (opcode) => {
    const spec = commandOf(opcode);
    const { run } = spec ?? {};
    if (spec === undefined || run === undefined || spec.name !== "xadd") return spec;
    const forgetful = (edit: RowEdit): RowEdit =>
      replaceMethods(edit, {
        applyInPlace(room) {
          const added = room.slice(edit.lengthBefore - STREAM_ADDED_BYTES, edit.lengthBefore);
          edit.applyInPlace(room);
          room.set(added, edit.lengthAfter - STREAM_ADDED_BYTES);
        },
      });
    return {
      ...spec,
      run(context, slot, args) {
        if (context.editRow === undefined || Math.floor(wallMs()) % 8 > 0) return run(context, slot, args);
        const editRow: CommandContext["editRow"] = (at, key, edit) => context.editRow?.(at, key, forgetful(edit));
        return run(replaceMethods(context, { editRow }), slot, args);
      },
    };
  },
};

/** One XREADGROUP in eight returns entries without recording their delivery, identically on every replica. */
export const deliveryForgotten: Sabotage = {
  commands: (commandOf) => (opcode) => {
    const spec = commandOf(opcode);
    const { run } = spec ?? {};
    if (spec === undefined || run === undefined || spec.name !== "xreadgroup") return spec;
    const nothing = (): void => undefined;
    return {
      ...spec,
      run(context, slot, args) {
        if (!isEighth(context)) return run(context, slot, args);
        const pages = replaceMethods(context.pages, { putPage: nothing, editPage: nothing, unlink: nothing });
        return run(replaceMethods(context, { pages, put: nothing }), slot, args);
      },
    };
  },
};

/** Selects the same commands on every replica, whether versions are counted or are LSNs. */
const isEighth = ({ version }: CommandContext): boolean => (version + Math.floor(version / 8192)) % 8 === 0;
