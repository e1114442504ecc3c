import { ByteReader, bytesEqual, concatBytes } from "sherd/core/base";
import { ABORTED, type CommandContext, type CommandSpec, runHandler } from "sherd/core/execution/commands";
import { RowLookups, SlicedTransaction } from "sherd/core/execution/state-machine";
import { abortCommand } from "sherd/core/storage/btree";
import { type CommandOf, replaceMethods, type Sabotage } from "../node/index.ts";
import { patched } from "./cross-shard-bugs.ts";

type Run = NonNullable<CommandSpec["run"]>;

/** Wraps the `run` function of every writing EXEC with `change`. */
const execs =
  (change: (run: Run) => Run) =>
  (commandOf: CommandOf): CommandOf =>
  (opcode) => {
    const spec = commandOf(opcode);
    if (spec?.run === undefined || spec.name !== "exec" || !spec.flags.includes("write")) return spec;
    return { ...spec, run: change(spec.run) };
  };

/** EXEC does not check the versions of the watched keys. */
export const watchIgnored: Sabotage = {
  commands: execs((run) => (context, slot, [argument, ...rest]) => {
    return run(context, slot, [withoutWatched(argument as Uint8Array), ...rest]);
  }),
};

/**
 * Removes the watched keys from EXEC's argument. Its format (docs/formats/entry.md) is: u8 version, u32 count of
 * watched keys, each as block key and u64 row version, and then the commands.
 */
function withoutWatched(argument: Uint8Array): Uint8Array {
  const input = new ByteReader(argument);
  const version = input.u8();
  for (let left = input.u32(); left > 0; left -= 1) {
    input.block();
    input.u64();
  }
  return concatBytes([new Uint8Array([version, 0, 0, 0, 0]), input.take(input.remaining)]);
}

/** A transaction writes only the first of its keys. */
export const transactionHalfDone: Sabotage = {
  commands: execs((run) => (context, slot, args) => {
    const half = replaceMethods(context, { change: (changes) => context.change(changes.slice(0, 1)) });
    return run(half, slot, args);
  }),
};

/** Requests that run between the time slices of a transaction see its uncommitted writes. */
export const transactionSeenEarly: Sabotage = {
  commands: execs((run) => (context, slot, args) => {
    const reply = runHandler(run, context, slot, args);
    const { slices } = context;
    if (slices?.isSuspended === true && slices.progress?.isComplete === true) slices.progress.rows.commit();
    return reply === ABORTED ? abortCommand() : reply;
  }),
};

/** Reading a key of the fuzzing clients costs most of a tight limit of work, so their transactions often exceed it. */
export const costlyReads: Sabotage = patched(RowLookups, ({ get }) => ({
  get(slot, key) {
    if (this.latin1(key).startsWith("{any:")) this.charge(24 * 1024);
    return get.call(this, slot, key);
  },
}));

/** Some processes reset a transaction's used-up limits between its time slices. */
export const transactionLimitsReset: Sabotage = {
  commands(commandOf, wallMs) {
    if (Math.floor(wallMs()) % 2 === 0) return commandOf;
    return execs((run) => (context, slot, args) => {
      const reply = runHandler(run, context, slot, args);
      const { slices } = context;
      if (reply !== ABORTED) return reply;
      if (!(slices instanceof SlicedTransaction) || !slices.isSuspended) abortCommand();
      const begin = SlicedTransaction.prototype.beginSlice.bind(slices);
      slices.beginSlice = (rows, scripts) => {
        const { lookupsLeft, valuesLeft, workLeft } = rows;
        begin(rows, scripts);
        Object.assign(rows, { lookupsLeft, valuesLeft, workLeft });
      };
      return abortCommand();
    })(commandOf);
  },
};

/** Setting or removing a TTL does not change the key's version, so WATCH misses the change. */
export const versionKept: Sabotage = {
  commands: (commandOf) => (opcode) => {
    const spec = commandOf(opcode);
    if (spec?.run === undefined) return spec;
    const { run } = spec;
    const changed = (context: CommandContext): CommandContext =>
      replaceMethods(context, {
        put(slot, key, row) {
          const before = context.lengthOf(slot, key) === row.payload.length ? context.get(slot, key) : undefined;
          const isKept = before?.payload !== undefined && bytesEqual(before.payload, row.payload);
          context.put(slot, key, { ...row, version: isKept ? before.version : row.version });
        },
      });
    return { ...spec, run: (context, slot, args) => run(changed(context), slot, args) };
  },
};
