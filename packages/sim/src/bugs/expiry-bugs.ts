import type { CommandContext, CommandSpec } from "sherd/core/execution/commands";
import { type CommandOf, replaceMethods, type Sabotage } from "../node/index.ts";

/** Keys expire by the local clock of the host that applies the entry, which differs between replicas. */
export const expiryByLocalClock: Sabotage = {
  commands: (commandOf, wallMs) => {
    const patched: CommandOf = (opcode) => {
      const spec = commandOf(opcode);
      return spec?.run === undefined ? spec : { ...spec, run: withLocalClock(wallMs, spec.run) };
    };
    return patched;
  },
};

function withLocalClock(wallMs: () => number, run: NonNullable<CommandSpec["run"]>): NonNullable<CommandSpec["run"]> {
  return (context, slot, args) => {
    const view: CommandContext = {
      nowMs: context.nowMs,
      version: context.version,
      level: context.level,
      get(...args) {
        const row = context.get(...args);
        return row && row.expiresAtMs !== 0 && row.expiresAtMs <= wallMs() ? null : row;
      },
      metadata(...args) {
        const row = context.metadata(...args);
        return row && row.expiresAtMs !== 0 && row.expiresAtMs <= wallMs() ? null : row;
      },
      exists: (...args) => {
        const exists = context.exists(...args);
        return exists === true && context.lengthOf(...args) !== undefined && view.metadata(...args) === null
          ? false
          : exists;
      },
      put: (...args) => context.put(...args),
      delete(...args) {
        const ended = context.lengthOf(...args) !== undefined && view.metadata(...args) === null;
        return context.delete(...args) && !ended;
      },
      change: (changes) => context.change(changes),
      isUnexpired: (expiresAtMs) => expiresAtMs === 0 || expiresAtMs > wallMs(),
      expiryCutoffMs: (at) => context.expiryCutoffMs(at),
      pages: context.pages,
      accessCountOf: (key) => context.accessCountOf(key),
      slotIn: (database, slot) => context.slotIn(database, slot),
      lastSwapOf: (slot) => context.lastSwapOf(slot),
      latin1: (bytes) => context.latin1(bytes),
      keysOf: (slot) => context.keysOf(slot),
      keyCount: (slot) => context.keyCount(slot),
      lengthOf: (...args) => context.lengthOf(...args),
      charge: (bytes) => context.charge(bytes),
      replyBytesMax: context.replyBytesMax,
      get missCount() {
        return context.missCount;
      },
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
