import type { CommandSpec } from "sherd/core/execution/commands";
import type { RowMetadata } from "sherd/core/storage/store";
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
    const unlessExpired = <Found extends RowMetadata>(row: Found | null | undefined): Found | null | undefined =>
      row && row.expiresAtMs !== 0 && row.expiresAtMs <= wallMs() ? null : row;
    const view = replaceMethods(context, {
      get: (...lookup) => unlessExpired(context.get(...lookup)),
      metadata: (...lookup) => unlessExpired(context.metadata(...lookup)),
    });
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
