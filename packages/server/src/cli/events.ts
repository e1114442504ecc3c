import { ClientError, RespError, type RespValue } from "@sherd/client";
import { type Command, Option } from "commander";
import { META_GROUP, SherdError, utf8 } from "../core/base/index.ts";
import { EVENT_KINDS, EVENTS_READ_DEFAULT, EVENTS_READ_MAX } from "../core/service/event-log/index.ts";
import type { RespAddress } from "../remote/address.ts";
import { errorReplyText } from "../remote/types.ts";
import { EXIT, type ExitCode } from "../terminal/exit-codes.ts";
import { table } from "../terminal/text-table.ts";
import { resolveCluster } from "./admin/address.ts";
import { addJsonOption, type ReportOptions } from "./admin/report.ts";
import { runSubcommand } from "./exit.ts";
import { addConnectionOptions, type ConnectionOptions } from "./options/connection.ts";
import { integerIn } from "./options/options.ts";

interface Options extends ConnectionOptions, ReportOptions {
  readonly count: number;
  readonly kind?: string;
}

/** The fields of one event in the reply of SHERD.EVENTS. */
type Fields = Readonly<Partial<Record<string, string | number>>>;

interface Listing {
  readonly events: readonly Fields[];
  readonly missing: readonly string[];
}

export function register(program: Command): void {
  addJsonOption(addConnectionOptions(program.command("events"), "resp"), "print one JSON object per event")
    .description("show the cluster's event log, newest first; exits with 1 if a node's events are missing")
    .option("--count <number>", "most events to show", integerIn(1, EVENTS_READ_MAX), EVENTS_READ_DEFAULT)
    .addOption(new Option("--kind <name>", "show only events of this kind").choices(EVENT_KINDS))
    .action((options: Options) => runSubcommand(() => show(options)));
}

async function ask(address: RespAddress, options: Options): Promise<Listing> {
  const { openConnection } = await import("../remote/resp.ts");
  const connection = await openConnection(address);
  const filter = options.kind === undefined ? [] : ["KIND", options.kind];
  const reply = await connection
    .call(["SHERD.EVENTS", "COUNT", `${options.count}`, ...filter])
    .finally(() => connection.destroy());
  if (reply instanceof RespError)
    throw new SherdError("SHERD_OPERATION_FAILED", `The event log cannot be read: ${errorReplyText(reply)}.`);
  const [, items, , missing] = reply as [RespValue, RespValue[][], RespValue, Uint8Array[]];
  return { events: items.map(fieldsOf), missing: missing.map(utf8) };
}

/** A node collects only from its side of a partition, so the other named nodes are asked for what it lacks. */
async function collect(options: Options): Promise<Listing> {
  const cluster = resolveCluster(options, "reads");
  let { events, missing } = await ask(await cluster.resp(), options);
  for (const resp of cluster.otherNodes?.() ?? []) {
    if (missing.length === 0) break;
    try {
      const more = await ask(await resp(), options);
      events = events
        .concat(more.events.filter(({ node }) => missing.includes(`${node}`)))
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
  process.stderr.write(`The events of these nodes are missing, because they are unreachable: ${missing.join(", ")}.\n`);
  return EXIT.no;
}

function fieldsOf(pairs: readonly RespValue[]): Fields {
  const fields: Record<string, string | number> = {};
  for (let at = 0; at < pairs.length; at += 2) {
    const [name, value] = [utf8(pairs[at] as Uint8Array), pairs[at + 1]];
    if (name === "time" || name === "since") fields[name] = new Date(Number(value)).toISOString();
    else fields[name] = value instanceof Uint8Array ? utf8(value) : Number(value);
  }
  return fields;
}

function textOf(events: readonly Fields[]): string[] {
  if (events.length === 0) return ["No events."];
  const rows = events.map(({ time, node, kind, user, address, outcome, shard, text, count, error }) => [
    ...[time, node, shard === META_GROUP ? "meta" : shard, kind, user, address, outcome].map(
      (cell) => `${cell ?? "-"}`,
    ),
    [text, count === 1 ? "" : ` (${count} times)`, error === undefined ? "" : `: ${error}`].join(""),
  ]);
  return table([["TIME", "NODE", "SHARD", "KIND", "USER", "ADDRESS", "OUTCOME", "EVENT"], ...rows]);
}
