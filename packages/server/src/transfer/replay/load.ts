import { SherdError } from "../../core/base/index.ts";
import { describeBytes } from "../../remote/types.ts";
import { describeLeftOut, type LeftOut, type Store, storeFunctions, storeScripts, Writer } from "../data/index.ts";
import { type ByteStream, type RdbContents, readRdb } from "../rdb/index.ts";
import type { Checkpoint, CheckpointKey } from "./checkpoint.ts";
import { TtlHolder } from "./held-ttls.ts";
import { jsonDialectOf } from "./json-dialect.ts";
import type { ReplayOptions } from "./replayer.ts";
import { databaseIn, deleteKeys, type Scope, scanScope } from "./scope.ts";

/** An interrupted load stores at most this much work again. */
const CHECKPOINT_INTERVAL_MS = 5_000;

const countOf = ({ byReason }: LeftOut): number => [...byReason.values()].reduce((sum, { count }) => sum + count, 0);

/** Throws if the source has something that the target cannot take, unless that is to be skipped. */
export function mustBeSupported(problems: string, { name, skipsUnsupported }: ReplayOptions): void {
  if (problems === "" || skipsUnsupported) return;
  throw new SherdError("SHERD_RDB_UNSUPPORTED", `${name}:\n${problems}Nothing was stored.`);
}

export const describeUnsupported = ({ unsupported }: RdbContents): string =>
  describeLeftOut(unsupported, "not supported");

/** The names under which RediSearch and valkey-search store the definitions of indexes, in formats of their own. */
const SEARCH_MODULES = ["ft_index0", "Vk-Search"];

export function describeModules({ modules }: RdbContents, areIndexesCopied = false): string {
  const ignored = [...modules].filter((name) => !SEARCH_MODULES.includes(name));
  const warning =
    ignored.length === modules.size || areIndexesCopied
      ? ""
      : "left out: the search indexes, if there are any, because sherd cannot read their definitions in a snapshot. Create them with FT.CREATE, or use `sherd copy` with the running server.\n";
  return ignored.length === 0 ? warning : `${warning}ignored: data of modules outside keys (${ignored.join(", ")})\n`;
}

/**
 * Throws if the target has a key in the scope. Replayed commands have the same effect as at the source only if they
 * start from the same state. A replayed FLUSHALL or FLUSHDB would also delete unrelated keys. `errorOf` gets a phrase that
 * names one key.
 */
export function mustBeEmpty(target: Store, scope: Scope, errorOf: (key: string) => SherdError): Promise<void> {
  return scanScope(target, scope, async ({ database }, [key]) => {
    if (key !== undefined) throw errorOf(`the key ${describeBytes(key)} in database ${database}`);
  });
}

/** Deletes the keys of an earlier snapshot if the checkpoint asks for that. */
export async function clearIfNeeded(key: CheckpointKey, scope: Scope): Promise<void> {
  if (key.current?.phase !== "clearing") return;
  const clear = { database: scope.only?.to ?? 0, command: [scope.only === undefined ? "FLUSHALL" : "FLUSHDB"] };
  if (scope.slots !== undefined) await deleteKeys(key.store, scope);
  await key.update({ phase: "loading" }, scope.slots === undefined ? [clear] : []);
}

export interface LoadHooks {
  /** The caller reads the indexes from the running source. */
  readonly areIndexesCopied?: boolean;
  /** Called with the number of keys so far. It may throw to stop the load. */
  onProgress(keys: number): void;
}

/**
 * Stores the snapshot that the commands start from, expired keys too. The checkpoint must be in the phase `loading`, and
 * is in the phase `replaying` afterwards. No command has run before that, so a key can safely be stored twice.
 */
export async function loadSnapshot(
  key: CheckpointKey,
  stream: ByteStream,
  options: ReplayOptions & LoadHooks,
): Promise<void> {
  const { store } = key;
  const start = key.current as Checkpoint;
  const writer = await Writer.open(store, "replace", { keepsExpired: true });
  const holder = new TtlHolder(start.held);
  const omissions = (): number => start.omissions + countOf(writer.written.leftOut);
  let [keys, savedAtMs] = [start.keys, performance.now()];
  const reading = readRdb(stream, options.name, {
    databaseFor: (database) => databaseIn(options.scope, database),
    mapExpiry: holder.hold,
    skippedKeys: start.keys,
    checksCode: options.checksCode === true,
    async take(records) {
      await writer.take(records);
      keys += records.length;
      options.onProgress(keys);
      if (performance.now() - savedAtMs < CHECKPOINT_INTERVAL_MS) return;
      await writer.end();
      await key.update({ keys, omissions: omissions() });
      savedAtMs = performance.now();
    },
  });
  // Also after a failure, writes that are still in flight could overtake the next load.
  await Promise.allSettled([reading]);
  await writer.end();
  const contents = await reading;
  const code = [
    await storeScripts(store, { texts: contents.scripts }),
    await storeFunctions(store, { texts: contents.functions }, true),
  ];
  const refusals = code.flatMap(({ refusal }) =>
    refusal === undefined ? [] : [`left out: scripts or functions: ${refusal}\n`],
  );
  const notes = describeLeftOut(contents.unsupported) + describeLeftOut(writer.written.leftOut) + refusals.join("");
  options.notify(notes + describeModules(contents, options.areIndexesCopied));
  await key.update({
    phase: "replaying",
    keys,
    database: contents.streamDatabase,
    jsonDialect: jsonDialectOf(contents),
    held: holder.held,
    omissions: omissions() + countOf(contents.unsupported) + refusals.length,
  });
}
