import type { CommandContext, CommandSpec } from "sherd/core/execution/commands";
import { type CommandOf, replaceMethods, type Sabotage } from "../node/index.ts";

/** Keys expire by the local clock of the host that applies the entry, which differs between replicas. */
export const expiryByLocalClock: Sabotage = {
  commands: (commandOf, wallMs) => {
    const judged: CommandOf = (opcode) => {
      const spec = commandOf(opcode);
      return spec?.run === undefined ? spec : { ...spec, run: judgedBy(wallMs, spec.run) };
    };
    return judged;
  },
};

function judgedBy(wallMs: () => number, run: NonNullable<CommandSpec["run"]>): NonNullable<CommandSpec["run"]> {
  return (context, slot, args) => {
    const view: CommandContext = {
      nowMs: context.nowMs,
      version: context.version,
      level: context.level,
      get(...place) {
        const row = context.get(...place);
        return row && row.expiresAtMs !== 0 && row.expiresAtMs <= wallMs() ? null : row;
      },
      metadata(...place) {
        const row = context.metadata(...place);
        return row && row.expiresAtMs !== 0 && row.expiresAtMs <= wallMs() ? null : row;
      },
      exists: (...place) => {
        const exists = context.exists(...place);
        return exists === true && view.metadata(...place) === null ? false : exists;
      },
      put: (...place) => context.put(...place),
      delete(...place) {
        const ended = view.get(...place) === null;
        return context.delete(...place) && !ended;
      },
      change: (changes) => context.change(changes),
      isUnexpired: (expiresAtMs) => expiresAtMs === 0 || expiresAtMs > wallMs(),
      pages: context.pages,
      accessCountOf: (key) => context.accessCountOf(key),
      slotIn: (database, slot) => context.slotIn(database, slot),
      lastSwapOf: (slot) => context.lastSwapOf(slot),
      latin1: (bytes) => context.latin1(bytes),
      keysOf: (slot) => context.keysOf(slot),
      keyCount: (slot) => context.keyCount(slot),
      lengthOf: (...place) => context.lengthOf(...place),
      charge: (bytes) => context.charge(bytes),
      replyBytesMax: context.replyBytesMax,
      get workLeft() {
        return context.workLeft;
      },
      scripts: context.scripts,
    };
    return run(view, slot, args);
  };
}

/** GETEX computes the expiry time from the host's local clock instead of log time. */
export const getexByLocalClock: Sabotage = {
  commands: (commandOf, wallMs) => (opcode) => {
    const spec = commandOf(opcode);
    const run = spec?.run;
    if (run === undefined || spec?.name !== "getex") return spec;
    return {
      ...spec,
      run: (context, slot, args) => run(replaceMethods(context, { nowMs: Math.floor(wallMs()) }), slot, args),
    };
  },
};
