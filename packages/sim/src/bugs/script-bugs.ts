import { databaseOf, hashSlotOf, latin1, latin1Bytes, withDatabaseNumber } from "sherd/core/base";
import { type CommandContext, type CommandSpec, Overlay } from "sherd/core/execution/commands";
import { ListedSlots } from "sherd/core/execution/state-machine";
import type { ScannedKey } from "sherd/core/storage/store";
import { type CommandOf, replaceMethods, type Sabotage } from "../node/index.ts";
import { scriptName } from "../workload/scripts.ts";
import { patched } from "./cross-shard-bugs.ts";

type Run = NonNullable<CommandSpec["run"]>;

/** Wraps the `run` function of every command that executes scripts with `change`. */
const scripts =
  (commandOf: CommandOf, change: (run: Run, spec: CommandSpec) => Run): CommandOf =>
  (opcode) => {
    const spec = commandOf(opcode);
    return spec?.run === undefined || spec.hasUndeclaredKeys !== true ? spec : { ...spec, run: change(spec.run, spec) };
  };

/** TIME in a script reads the local clock of the host that applies the entry. */
export const scriptsByLocalClock: Sabotage = {
  commands: (commandOf, wallMs) =>
    scripts(
      commandOf,
      (run) => (context, slot, args) => run(replaceMethods(context, { nowMs: Math.floor(wallMs()) }), slot, args),
    ),
};

/** KEYS in a script returns only the keys that the replica has cached in memory. */
export const keysInMemory: Sabotage = {
  commands: (commandOf) =>
    scripts(commandOf, (run) => (context, slot, args) => {
      // An overlay reads private members of the overlay below it, which a wrapper does not have.
      if (context instanceof Overlay) return run(context, slot, args);
      const isInMemory = ({ slot: at, key }: ScannedKey): boolean =>
        context.lengthOf(withDatabaseNumber(databaseOf(slot), at), latin1Bytes(key)) !== undefined;
      const keysOf: CommandContext["keysOf"] = (at) => context.keysOf(at)?.filter(isInMemory);
      return run(replaceMethods(context, { keysOf }), slot, args);
    }),
};

const NO_SCRIPT = { type: "error", kind: "NOSCRIPT", text: "No matching script. Please use EVAL." } as const;

/** As in Redis, the script cache belongs to the process and is lost when the process exits. */
export const scriptsNotReplicated: Sabotage = {
  commands: (commandOf) => {
    const known = new Set<string>();
    return scripts(commandOf, (run, { name }) => (context, slot, args) => {
      const script = args[0] as Uint8Array;
      if (name === "eval") known.add(scriptName(latin1(script)));
      if (name === "evalsha" && !known.has(latin1(script))) return NO_SCRIPT;
      return run(context, slot, args);
    });
  },
};

/** The first cursor of a script's SCAN names the page's last slot instead of the next one. */
export const scanRepeatsSlot = (): Sabotage =>
  patched(ListedSlots, ({ page }) => ({
    page(from, count, keyCount, workBytes) {
      const found = page.call(this, from, count, keyCount, workBytes);
      const hasSeveralSlots = found !== null && "keys" in found && found.end > hashSlotOf(from) + 1;
      return hasSeveralSlots ? { ...found, end: found.end - (hashSlotOf(from) === 0 ? 1 : 0) } : found;
    },
  }));
