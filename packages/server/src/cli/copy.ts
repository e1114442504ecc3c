import type { Command } from "commander";
import { SherdError } from "../core/base/index.ts";
import type { RespAddress } from "../remote/address.ts";
import { EXIT, type ExitCode } from "../terminal/exit-codes.ts";
import { startProgress } from "../terminal/progress.ts";
import type { Existing, Sink, Store } from "../transfer/data/index.ts";
import { addExistingOptions, type ExistingOptions, existingOf } from "./copying/existing.ts";
import { addMigrationOptions, isMigration, type MigrationOptions, migrate } from "./copying/migration.ts";
import { addTransferOptions, retryOptionsOf, withProgress } from "./copying/transfer.ts";
import { runSubcommand } from "./exit.ts";
import { addCredentialOptions, type CredentialOptions, credentialsOf, type Side } from "./options/credentials.ts";
import { parseEndpoint } from "./options/endpoint.ts";
import { addTlsOptions, clientTls, type TlsOptions } from "./options/tls-options.ts";

/** The TLS and credential options exist once for each side, with names such as `fromUser`. */
interface CopyOptions extends ExistingOptions, MigrationOptions {
  readonly from: string;
  readonly to: string;
  readonly [option: string]: unknown;
}

export function register(program: Command): void {
  const command = program
    .command("copy")
    .description("copy all keys with their values and TTLs from one store to another")
    .requiredOption(
      "--from <address>",
      "any node of the source (sherd, Redis or Redis Cluster): host:port, or redis[s]://user:password@host:port/database",
    )
    .requiredOption("--to <address>", "any node of the target, in the same forms");
  addTransferOptions(addMigrationOptions(addExistingOptions(command)));
  for (const side of ["from", "to"] as const) addTlsOptions(addCredentialOptions(command, side), side);
  command.action((options: CopyOptions) => {
    if (!isMigration(options, command)) return runSubcommand(() => copyKeys(options));
    return runSubcommand(() => migrate(addressOf(options, "from"), addressOf(options, "to"), options));
  });
}

/** An option takes precedence over the URL, and the URL over the environment. */
function addressOf(options: CopyOptions, side: Side): RespAddress {
  const { host, port, database, ...inUrl } = parseEndpoint(options[side], `--${side}`);
  const own = Object.entries(options).flatMap(([name, value]) =>
    name.startsWith(side) && name !== side ? [[name.slice(side.length).toLowerCase(), value]] : [],
  );
  const given = { ...inUrl, ...Object.fromEntries(own) } as TlsOptions & CredentialOptions;
  return { host, port, database, tls: clientTls(given, side), credentials: credentialsOf(given, process.env, side) };
}

async function copyKeys(options: CopyOptions): Promise<ExitCode> {
  const data = await import("../transfer/data/index.ts");
  const [from, to] = [addressOf(options, "from"), addressOf(options, "to")];
  const source = await data.Store.open(from, retryOptionsOf(options));
  let target: Store | undefined;
  try {
    target = await data.Store.open(to, retryOptionsOf(options));
    return await copyStore(source, target, existingOf(options));
  } finally {
    source.destroy();
    target?.destroy();
  }
}

async function copyStore(source: Store, target: Store, existing: Existing): Promise<ExitCode> {
  const data = await import("../transfer/data/index.ts");
  const startedMs = performance.now();
  const only = source.address.database;
  const databases = [...(await data.databasesOf(source))];
  const selected = new Map(databases.filter(([database]) => only === undefined || database === only));
  const writer = await data.Writer.open(target, existing);
  const progress = startProgress("copy", data.totalKeys(selected));
  try {
    const sink = withProgress(intoDatabase(writer, target.address.database, [...selected.keys()]), progress);
    if (only === undefined) data.mustCover(await data.readStore(source, sink));
    else data.mustCover(await data.readDatabase(source, sink), [only]);
    await writer.end();
  } finally {
    progress.stop();
  }
  const scripts = await data.storeScripts(target, await data.readScripts(source));
  const libraries = await data.readFunctions(source);
  const functions = await data.storeFunctions(target, libraries, existing === "replace");
  const { written } = writer;
  let report = `copied ${data.countOfKeys(written.stored)} ${data.pace(written.stored + written.existing, startedMs)}\n`;
  report += data.describeScripts(scripts) + data.describeFunctions(functions) + data.describeWritten(written);
  const others = databases.map(([database]) => database).filter((database) => !selected.has(database));
  if (others.length > 0)
    report += `--from names database ${only}; other databases with keys were not copied: ${others.join(", ")}\n`;
  process.stdout.write(report);
  const differs = existing === "compare" && (functions.differing?.length ?? 0) > 0;
  const isRefused = libraries.texts.length > 0 && functions.refusal !== undefined;
  return data.isComplete(written) && !differs && !isRefused ? EXIT.ok : EXIT.no;
}

/**
 * Redirects all records to the database that `--to` names, if it names one. Keys of several databases could collide
 * there.
 */
function intoDatabase(sink: Sink, database: number | undefined, sources: readonly number[]): Sink {
  if (database === undefined) return sink;
  const seen = new Set(sources);
  const mustBeOne = (): void => {
    if (seen.size <= 1) return;
    const detail = `--to names database ${database}, but the source has keys in databases ${[...seen].join(", ")}. Name one of them in --from, or none in --to.`;
    throw new SherdError("SHERD_CONFIG_INVALID", detail);
  };
  mustBeOne();
  return {
    take(records) {
      // Another database may have received keys since the start.
      for (const record of records) seen.add(record.database);
      mustBeOne();
      return sink.take(records.map((record) => ({ ...record, database })));
    },
    leaveOut: (key) => sink.leaveOut(key),
  };
}
