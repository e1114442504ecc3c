import { ClientError } from "@sherd/client";
import { type Command, Option } from "commander";
import { SherdError } from "../core/base/index.ts";
import { EVENT_KINDS, EVENTS_READ_DEFAULT, EVENTS_READ_MAX } from "../core/service/event-log/index.ts";
import type { RespAddress } from "../remote/address.ts";
import { EXIT, type ExitCode } from "../terminal/exit-codes.ts";
import { table } from "../terminal/text-table.ts";
import { resolveCluster } from "./admin/address.ts";
import { addJsonOption, type ReportOptions } from "./admin/report.ts";
import { askForEvents, cellsOf, type Fields, HEADINGS, type Listing } from "./events/listing.ts";
import { runSubcommand } from "./exit.ts";
import { addConnectionOptions, type ConnectionOptions } from "./options/connection.ts";
import { integerIn } from "./options/options.ts";

interface Options extends ConnectionOptions, ReportOptions {
  readonly count: number;
  readonly kind?: string;
  readonly follow?: boolean;
  readonly cursorFile?: string;
}

export function register(program: Command): void {
  addJsonOption(addConnectionOptions(program.command("events"), "resp"), "print one JSON object per event")
    .description("show the cluster's event log, newest first; exits with 1 if a node is unreachable")
    .option("--count <number>", "most events to show", integerIn(1, EVENTS_READ_MAX), EVENTS_READ_DEFAULT)
    .addOption(new Option("--kind <name>", "show only events of this kind").choices(EVENT_KINDS))
    .addOption(new Option("--follow", "print all kept events, oldest first, and then each new one").conflicts("count"))
    .addOption(
      new Option("--cursor-file <path>", "follow from the position in this file, and keep it up to date")
        .implies({ follow: true })
        .conflicts("count"),
    )
    .action((options: Options) =>
      runSubcommand(() => (options.follow === true ? keepShowing(options) : show(options))),
    );
}

async function keepShowing(options: Options): Promise<ExitCode> {
  const { follow } = await import("./events/follow.ts");
  return follow(resolveCluster(options, "reads"), options);
}

async function ask(address: RespAddress, options: Options): Promise<Listing> {
  const { openConnection } = await import("../remote/resp.ts");
  const connection = await openConnection(address);
  return askForEvents(connection, options).finally(() => connection.destroy());
}

/** A node collects only from its side of a partition, so the other named nodes are asked for what it lacks. */
async function collect(options: Options): Promise<Listing> {
  const cluster = resolveCluster(options, "reads");
  let { events, missing } = await ask(await cluster.resp(), options);
  for (const resp of cluster.otherNodes?.() ?? []) {
    if (missing.length === 0) break;
    try {
      const more = await ask(await resp(), options);
      // A node's own events replace the copies of them.
      const reached = new Set<unknown>(missing.filter((name) => !more.missing.includes(name)));
      const kept = events.filter(({ node }) => !reached.has(node));
      const known = new Set(kept.map(({ node }) => node));
      events = kept
        .concat(more.events.filter(({ node }) => !known.has(node)))
        .sort(({ time: left }, { time: right }) => Date.parse(`${right}`) - Date.parse(`${left}`))
        .slice(0, options.count);
      missing = missing.filter((name) => more.missing.includes(name));
    } catch (error) {
      if (!(error instanceof SherdError || error instanceof ClientError)) throw error;
      process.stderr.write(`${error instanceof SherdError ? error.detail : error.message}\n`);
    }
  }
  return { events, missing };
}

async function show(options: Options): Promise<ExitCode> {
  const { events, missing } = await collect(options);
  const lines = options.json === true ? events.map((event) => JSON.stringify(event)) : textOf(events);
  process.stdout.write(lines.map((line) => `${line}\n`).join(""));
  if (missing.length === 0) return EXIT.ok;
  process.stderr.write(
    `The latest events of these nodes may be missing, because they are unreachable: ${missing.join(", ")}.\n`,
  );
  return EXIT.no;
}

const textOf = (events: readonly Fields[]): string[] =>
  events.length === 0 ? ["No events."] : table([[...HEADINGS], ...events.map(cellsOf)]);
