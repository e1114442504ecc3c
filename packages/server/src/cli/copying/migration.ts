import { type Command, Option } from "commander";
import { SherdError } from "../../core/base/index.ts";
import { userPath } from "../../platform/user-path.ts";
import type { RespAddress } from "../../remote/address.ts";
import { EXIT, type ExitCode } from "../../terminal/exit-codes.ts";
import { formatNumber } from "../../terminal/output.ts";
import { startProgress } from "../../terminal/progress.ts";
import type { Store } from "../../transfer/data/index.ts";
import type { FollowOptions } from "../../transfer/follow/index.ts";
import type { Scope } from "../../transfer/replay/index.ts";
import { stoppable } from "../interrupt.ts";
import { retryOptionsOf, skipUnsupportedOption, type TransferOptions } from "./transfer.ts";

/* The modes of `sherd copy` for a migration from a Redis that stays in use. */

export interface MigrationOptions extends TransferOptions {
  readonly follow?: true;
  readonly finish?: true;
  readonly verify?: true;
  readonly spool: string;
  readonly startOver?: true;
  readonly withoutSource?: true;
  readonly skipUnsupported?: true;
}

/** Following goes on through long outages unless --timeout is given. */
const FOLLOW_TIMEOUT_S = 86_400;
/** Without a terminal, the status is printed at this interval, and whenever its first word changes. */
const LOG_INTERVAL_MS = 10_000;

export function addMigrationOptions(command: Command): Command {
  const mode = (name: string, help: string): Option =>
    new Option(`--${name}`, help).conflicts([
      "replace",
      "skipExisting",
      ...["follow", "finish", "verify"].filter((other) => other !== name),
    ]);
  return command
    .addOption(
      mode(
        "follow",
        "copy a Redis or Valkey into an empty target, and keep applying its writes until stopped; the default --timeout is then a day",
      ),
    )
    .addOption(mode("finish", "end --follow: apply the last writes, and make the target ready for clients"))
    .addOption(mode("verify", "only compare all keys of both sides; exit code 1 if they differ"))
    .option("--spool <directory>", "where --follow keeps the data that the target does not have yet", "sherd-copy")
    .option("--start-over", "with --follow: delete all keys of the target, once the source's snapshot has arrived")
    .option("--without-source", "with --finish: the source is lost, so apply only what the spool has")
    .addOption(skipUnsupportedOption("with --follow and --finish: "));
}

/** Returns true if one of the modes is chosen. Exits if an option does not belong to the mode. */
export function isMigration(options: MigrationOptions, command: Command): boolean {
  const needs = (isGiven: boolean, option: string, isMet: boolean, mode: string): void => {
    if (isGiven && !isMet) command.error(`error: ${option} needs ${mode}`, { exitCode: EXIT.error });
  };
  const [follows, finishes] = [options.follow === true, options.finish === true];
  needs(options.startOver === true, "--start-over", follows, "--follow");
  needs(options.withoutSource === true, "--without-source", finishes, "--finish");
  needs(options.skipUnsupported === true, "--skip-unsupported", follows || finishes, "--follow or --finish");
  if (follows && command.getOptionValueSource("timeout") === "default")
    command.setOptionValue("timeout", FOLLOW_TIMEOUT_S);
  return follows || finishes || options.verify === true;
}

export async function migrate(from: RespAddress, to: RespAddress, options: MigrationOptions): Promise<ExitCode> {
  const data = await import("../../transfer/data/index.ts");
  if (to.database !== undefined && from.database === undefined)
    throw new SherdError("SHERD_CONFIG_INVALID", `--to names database ${to.database}, so --from must name one too.`);
  const only = from.database === undefined ? undefined : { from: from.database, to: to.database ?? from.database };
  const source = options.withoutSource === true ? undefined : await data.Store.open(from, retryOptionsOf(options));
  let target: Store | undefined;
  try {
    target = await data.Store.open({ ...to, database: only?.to }, retryOptionsOf(options));
    if (options.verify === true) return await verify(source as Store, target, only);
    return await followOrFinish({ source, target, only }, options);
  } finally {
    source?.destroy();
    target?.destroy();
  }
}

async function followOrFinish(
  stores: Pick<FollowOptions, "source" | "target" | "only">,
  options: MigrationOptions,
): Promise<ExitCode> {
  const { follow, finish } = await import("../../transfer/follow/index.ts");
  const stopping = new AbortController();
  const display = new StatusDisplay();
  const all: FollowOptions = {
    ...stores,
    spoolDirectory: userPath(options.spool),
    skipsUnsupported: options.skipUnsupported === true,
    timeoutMs: options.timeout * 1_000,
    signal: stopping.signal,
    notify: (line) => display.notify(line),
    onStatus: (lines) => display.show(lines),
  };
  if (options.follow === true) {
    const run = (): Promise<void> =>
      follow({ ...all, source: stores.source as Store, startsOver: options.startOver === true });
    await stoppable(() => stopping.abort(), run);
    process.stdout.write("stopped; --follow continues from here, and --finish makes the target ready for clients\n");
    return EXIT.ok;
  }
  // A signal simply ends the process, because every step can be repeated.
  const omissions = await finish(all);
  const lacking = `, but ${formatNumber(omissions)} keys or commands were left out; --verify names the keys that differ`;
  process.stdout.write(`finished${omissions === 0 ? "" : lacking}\n`);
  return omissions === 0 ? EXIT.ok : EXIT.no;
}

/** On a terminal, the status lines are replaced in place. */
class StatusDisplay {
  #shownLines = 0;
  #logged = { atMs: Number.NEGATIVE_INFINITY, phases: "" };

  notify(text: string): void {
    this.#erase();
    process.stderr.write(text);
  }

  show(lines: readonly string[]): void {
    if (process.stderr.isTTY) {
      this.notify(lines.map((line) => `${line.slice(0, (process.stderr.columns || 80) - 1)}\n`).join(""));
      this.#shownLines = lines.length;
      return;
    }
    const now = { atMs: performance.now(), phases: lines.map((line) => line.split(" ", 2)).join() };
    if (now.phases === this.#logged.phases && now.atMs - this.#logged.atMs < LOG_INTERVAL_MS) return;
    this.#logged = now;
    process.stderr.write(`${lines.join("\n")}\n`);
  }

  #erase(): void {
    if (this.#shownLines === 0) return;
    process.stderr.moveCursor(0, -this.#shownLines);
    process.stderr.clearScreenDown();
    this.#shownLines = 0;
  }
}

async function verify(source: Store, target: Store, only: Scope["only"]): Promise<ExitCode> {
  const [data, follow] = [await import("../../transfer/data/index.ts"), await import("../../transfer/follow/index.ts")];
  const startedMs = performance.now();
  const counts = [...(await data.databasesOf(source))].filter(([database]) => (only?.from ?? database) === database);
  const progress = startProgress("verify", data.totalKeys(new Map(counts)));
  const { keys, differences, hasOtherFunctions, functionsRefusal, isUnfinished } = await follow
    .verify(source, target, only, (done) => progress.update(done))
    .finally(() => progress.stop());
  let report = `compared ${data.countOfKeys(keys)} ${data.pace(keys, startedMs)}\n${data.describeLeftOut(differences, "different")}`;
  if (hasOtherFunctions)
    report += "different: the target lacks a function library of the source, or has another version of it\n";
  if (functionsRefusal !== undefined) report += `not compared: the function libraries: ${functionsRefusal}\n`;
  if (isUnfinished)
    report += "The target is not ready for clients: its keys do not expire until --finish, or its import, has ended.\n";
  const isEqual = differences.isEmpty && !hasOtherFunctions;
  process.stdout.write(isEqual ? `${report}Both sides are equal.\n` : report);
  return isEqual ? EXIT.ok : EXIT.no;
}
