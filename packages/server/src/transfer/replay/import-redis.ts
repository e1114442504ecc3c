import { createHash } from "node:crypto";
import { SherdError } from "../../core/base/index.ts";
import { isRdb, MAGIC_BYTES } from "../../core/rdb/index.ts";
import {
  CodeCheck,
  describeLeftOut,
  EvictionWatch,
  type ExportHandlers,
  type ExportSummary,
  LeftOut,
  mustFitCeiling,
  type Store,
} from "../data/index.ts";
import {
  ByteStream,
  CommandParser,
  InvalidCommand,
  noContents,
  type RdbContents,
  type RedisInput,
  readRdb,
} from "../rdb/index.ts";
import { type Checkpoint, CheckpointKey } from "./checkpoint.ts";
import { TtlHolder } from "./held-ttls.ts";
import { type JsonDialect, jsonDialectOf } from "./json-dialect.ts";
import { IMPORT_AGAIN } from "./last-resorts.ts";
import {
  describeModules,
  describeUnsupported,
  type LoadHooks,
  loadSnapshot,
  mustBeEmpty,
  mustBeSupported,
} from "./load.ts";
import { Replayer, type ReplayOptions } from "./replayer.ts";
import { describeLostSuspension, resumeExpiry, suspendExpiry } from "./target-expiry.ts";
import { Translator } from "./translator.ts";
import { whyCodeRefused } from "./validate.ts";

/** `redis-cli --rdb -` leaves the marker that ends the transfer behind the file. */
const MARKER = /^[0-9a-z]{40}$/;

/** A summary of an RDB file or an append-only file, from a first pass over it. */
export interface Survey {
  readonly snapshot: RdbContents | undefined;
  /** The commands after the snapshot, and their size without an unfinished command or transaction at the end. */
  readonly commands: number;
  readonly commandBytes: number;
  readonly isTruncated: boolean;
  /** Identifies the contents. */
  readonly digest: string;
}

/** Reads the whole input. Throws if it is corrupt, or has something that is unsupported and is not to be skipped. */
export async function survey(input: RedisInput, options: ReplayOptions): Promise<Survey> {
  const digest = createHash("sha256");
  let bytes = 0;
  async function* hashed(): AsyncGenerator<Uint8Array> {
    for await (const chunk of input.open()) {
      digest.update(chunk);
      bytes += chunk.length;
      yield chunk;
    }
  }
  const stream = new ByteStream(hashed());
  try {
    const snapshot = isRdb(await stream.peek(MAGIC_BYTES))
      ? await readRdb(stream, input.name, { checksCode: options.checksCode === true })
      : undefined;
    if (MARKER.test((await stream.peek(41)).toString("latin1"))) await stream.skip(40);
    const { unsupported, unfinishedBytes, ...commands } = await surveyCommands(
      stream,
      options,
      jsonDialectOf(snapshot),
    );
    // As in Redis, only the last file may end early. An unfinished command of another one would hide all later files.
    if (bytes - unfinishedBytes < (input.lastFileOffset ?? 0))
      throw new InvalidCommand("a file other than the last one is truncated");
    const problems = describeLeftOut(unsupported, "not supported").replace(
      /^(not supported: [\d,]+) key/gm,
      "$1 command",
    );
    mustBeSupported(describeUnsupported(snapshot ?? noContents()) + problems, options);
    return { snapshot, ...commands, isTruncated: unfinishedBytes > 0, digest: digest.digest("hex") };
  } catch (error) {
    throw error instanceof InvalidCommand
      ? new SherdError("SHERD_RDB_INVALID", `${input.name}: ${error.message}.`)
      : error;
  } finally {
    await stream.close();
  }
}

async function surveyCommands(
  stream: ByteStream,
  { scope, checksCode, origin }: ReplayOptions,
  jsonDialect: JsonDialect | undefined,
) {
  const parser = new CommandParser(0);
  const translator = new Translator(scope, new TtlHolder("suspended"), 0, "redis", jsonDialect, origin);
  const unsupported = new LeftOut();
  const code = checksCode === true ? new CodeCheck() : undefined;
  let [commands, commandBytes, bytes, transactionStart] = [0, 0, 0, 0];
  for await (const chunk of stream) {
    bytes += chunk.length;
    for (const logged of parser.push(chunk)) {
      if (!translator.isInTransaction) transactionStart = logged.start;
      const action = await translator.next(logged);
      if (action.kind !== "nothing") commands += 1;
      if (!translator.isInTransaction) commandBytes = logged.end;
      const refusal = action.kind === "code" && code !== undefined ? whyCodeRefused(action.command, code) : undefined;
      const reason = action.kind === "unsupported" ? action.reason : refusal;
      if (reason === undefined) continue;
      const key = Buffer.from(logged.words[1]?.subarray(0, 1_024) ?? []);
      unsupported.add({ database: translator.database, key, reason });
    }
  }
  return {
    unsupported,
    commands,
    commandBytes,
    unfinishedBytes: bytes - (translator.isInTransaction ? transactionStart : parser.end),
  };
}

/** Delivers the keys of an input that has no commands. */
export async function readSnapshot(
  input: RedisInput,
  { snapshot }: Survey,
  handlers: ExportHandlers,
  { notify, checksCode = false }: Pick<ReplayOptions, "notify" | "checksCode">,
): Promise<ExportSummary> {
  if (snapshot === undefined) return { keys: 0, leftOut: new LeftOut() };
  handlers.onChecked(snapshot.keys);
  const stream = new ByteStream(input.open());
  try {
    const contents = await readRdb(stream, input.name, { take: (records) => handlers.take(records), checksCode });
    await handlers.takeExtras({ scripts: contents.scripts, functions: contents.functions });
    notify(describeModules(contents));
    return { keys: contents.keys, leftOut: contents.unsupported };
  } finally {
    await stream.close();
  }
}

/**
 * Loads the snapshot of an append-only file and applies its commands. If that is interrupted, it continues where it was
 * when it is run again. Returns the number of keys and commands that were skipped or have failed.
 */
export async function replayFile(
  store: Store,
  input: RedisInput,
  found: Survey,
  options: ReplayOptions & LoadHooks,
): Promise<number> {
  const key = new CheckpointKey(store, "import");
  const earlier = await key.claim();
  if (earlier === undefined) {
    await mustBeEmpty(store, options.scope, (example) => {
      const detail = `${store.name} must be empty, and has ${example}. The commands of an append-only file would change or delete its keys.`;
      return new SherdError("SHERD_REPLAY_STOPPED", detail, { advice: "Use an empty target." });
    });
  } else if (earlier.run !== found.digest) {
    const detail = `${store.name} has a part of another append-only file, or the file has changed.`;
    throw new SherdError("SHERD_REPLAY_STOPPED", detail, {
      advice: "Import that file again.",
      lastResort: IMPORT_AGAIN,
    });
  } else if (earlier.phase !== "releasing") {
    const lost = await describeLostSuspension(store, options.scope, earlier.held);
    if (lost !== undefined)
      throw new SherdError("SHERD_REPLAY_STOPPED", lost, {
        advice: "Import the file into an empty target.",
        lastResort: IMPORT_AGAIN,
      });
  }
  const evictions = await EvictionWatch.begin(store);
  const held = earlier?.held ?? (await suspendExpiry(store, options.scope, options.notify));
  try {
    const phase = found.snapshot === undefined ? "replaying" : "loading";
    if (earlier === undefined)
      await key.commit({ run: found.digest, phase, keys: 0, offset: 0, database: 0, held, omissions: 0 });
    if (key.current?.phase !== "releasing") await applyFile(key, new ByteStream(input.open()), found, options);
    await (held === "suspended" ? mustFitCeiling(store) : evictions?.end());
    await resumeExpiry(store, options.scope, [(key.current as Checkpoint).held]);
  } catch (error) {
    if (held === "suspended")
      options.notify(
        `Expiry stays suspended at ${store.name}, so that the same command can continue the import. To abandon it, send SHERD.EXPIRY RESUME, which keeps the keys that have arrived.\n`,
      );
    throw error;
  }
  const { omissions } = key.current as Checkpoint;
  await key.commit(undefined);
  return omissions;
}

async function applyFile(
  key: CheckpointKey,
  stream: ByteStream,
  found: Survey,
  options: ReplayOptions & LoadHooks,
): Promise<void> {
  try {
    if (key.current?.phase === "loading") await loadSnapshot(key, stream, options);
    else if (found.snapshot !== undefined) await readRdb(stream, options.name, {});
    const { offset } = key.current as Checkpoint;
    const replayer = new Replayer(key, { ...options, maySplitTransactions: true });
    await stream.skip(offset);
    for await (const chunk of stream.take(found.commandBytes - offset)) {
      await replayer.take(chunk);
      options.onProgress((found.snapshot?.keys ?? 0) + replayer.commands);
    }
    if (key.current?.offset !== found.commandBytes) {
      const detail = `${options.name} has changed during the import: its commands end at byte ${key.current?.offset} instead of ${found.commandBytes}.`;
      throw new SherdError("SHERD_RDB_INVALID", detail);
    }
    await key.update({ phase: "releasing" });
  } finally {
    await stream.close();
  }
}
