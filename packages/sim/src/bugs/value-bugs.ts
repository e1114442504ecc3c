import type { CommandContext, CommandSpec, RowEdit, ValueRows } from "sherd/core/command";
import { type CommandOf, replaceMethods, type Sabotage } from "../node/index.ts";

type Make = (values: ValueRows, wallMs: () => number) => Partial<ValueRows>;

/** Commands of a family see what `make` makes of the pages of values; one object for each process. */
const family = (name: string, make: Make): Sabotage => ({
  commands: (commandOf: CommandOf, wallMs) => {
    const changed = new WeakMap<ValueRows, ValueRows>();
    const valuesOf = ({ values }: CommandContext): ValueRows => {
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
        run: (context, slot, args) => run(replaceMethods(context, { values: valuesOf(context) }), slot, args),
      };
    };
  },
});

/** Fields are hashed by a key that each process draws for itself. */
export const hashesOfProcess: Sabotage = family("hash", (_, wallMs) => ({ seeds: [Math.floor(wallMs()), 1] }));

/** A field has ended when the clock of the machine says so that applies the entry. */
export const fieldsByLocalClock: Sabotage = {
  commands: (commandOf, wallMs) => (opcode) => {
    const spec = commandOf(opcode);
    const { run } = spec ?? {};
    if (spec === undefined || run === undefined || spec.family !== "hash") return spec;
    const lives = (endsAtMs: number): boolean => endsAtMs === 0 || endsAtMs > wallMs();
    return { ...spec, run: (context, slot, args) => run(replaceMethods(context, { lives }), slot, args) };
  },
};

/** Some machines keep a new page of a set for themselves. */
export const pageForgotten: Sabotage = family("set", (values, wallMs) => ({
  putPage: (...page) => (Math.floor(wallMs()) % 8 > 0 ? values.putPage(...page) : undefined),
}));

/** What LTRIM cuts off is deleted by machines that are not busy. */
export const cutForgotten: Sabotage = family("list", (values, wallMs) => ({
  cut: (...cut) => (Math.floor(wallMs()) % 2 === 0 ? values.cut(...cut) : undefined),
}));

/** COPY, MOVE and RENAME give a value the id that was given out last, on every replica alike. */
export const copyReusesId: Sabotage = family("generic", (values) => ({
  newValue: () => Math.max(1, values.newValue() - 1),
}));

/** No replica frees the pages that LTRIM cuts off. */
export const pagesLeaked: Sabotage = family("list", () => ({ cut: () => undefined }));

/** Values get their ids from the process. */
export const idsOfProcess: Sabotage = family("sorted-set", (_, wallMs) => {
  let last = Math.floor(wallMs());
  return {
    newValue() {
      last += 1;
      return last;
    },
  };
});

/** One XADD in eight takes its time from the machine that applies it. */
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

/** Behind the trees of a stream: two ids, how many entries there were, and the next number. */
const STREAM_ADDED_BYTES = 44;

/** Where a stream stands, some machines write a new entry, but not that its id was the last one. */
export const lastIdForgotten: Sabotage = {
  commands: (commandOf, wallMs) => (opcode) => {
    const spec = commandOf(opcode);
    const { run } = spec ?? {};
    if (spec === undefined || run === undefined || spec.name !== "xadd") return spec;
    const forgetful = (edit: RowEdit): RowEdit =>
      replaceMethods(edit, {
        makeIn(room) {
          const added = room.slice(edit.before - STREAM_ADDED_BYTES, edit.before);
          edit.makeIn(room);
          room.set(added, edit.after - STREAM_ADDED_BYTES);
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

/** One XREADGROUP in eight answers, and forgets what it has given: on every replica. */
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
        const values = replaceMethods(context.values, { putPage: nothing, editPage: nothing, cut: nothing });
        return run(replaceMethods(context, { values, put: nothing }), slot, args);
      },
    };
  },
};

/** The same commands on every replica: versions are places in the log. */
const isEighth = ({ version }: CommandContext): boolean => Math.floor(version / 8192) % 8 === 0;
