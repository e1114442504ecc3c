import { type Command, Option } from "commander";
import { EXIT } from "../../terminal/exit-codes.ts";
import { addCredentialOptions } from "../options/credentials.ts";
import { addTlsOptions } from "../options/tls-options.ts";

/** The source's TLS and credential options have the names of those of `sherd copy`, such as `fromUser`. */
export interface PromoteOptions {
  readonly promote?: true;
  readonly source?: string;
  readonly withoutSource?: true;
  readonly withoutArchive?: true;
  readonly exactUsers?: true;
  readonly demote?: true;
  readonly force?: true;
}

const OTHER_MODES = [
  "follow",
  "startOver",
  "list",
  "at",
  "before",
  "timeline",
  "match",
  "keysFrom",
  "database",
  "output",
  "replace",
  "skipExisting",
];

export function addPromoteOptions(command: Command): void {
  const add = (flags: string, help: string, conflicts: string[]): Command =>
    command.addOption(new Option(flags, help).conflicts(conflicts));
  add("--promote", "end --follow, and open the target for writes (docs/guide/standby.md)", OTHER_MODES);
  add("--source <url>", "with --promote: make this cluster read-only, and wait for its last write", ["withoutSource"]);
  add("--without-source", "with --promote: give up the writes that the archive lacks", []);
  add("--without-archive", "with --without-source: also give up the archived writes that the target lacks", [
    "source",
    "users",
    "exactUsers",
    "settings",
  ]);
  add("--exact-users", "with --promote: like --users, and also delete the target's other users", []);
  add(
    "--demote",
    "with --source or --follow: the read-only site closes its clients' connections, and reports that it is a replica",
    [],
  );
  add(
    "--force",
    "with --promote: accept keys that may be wrong; with --start-over: delete keys that may be newer than the archive's",
    [],
  );
  addTlsOptions(addCredentialOptions(command, "from"), "from");
}

/** Ends the command if an option lacks another one that it needs. */
export function checkPromoteOptions(command: Command): void {
  const fail = (text: string): never => command.error(`error: ${text}`, { exitCode: EXIT.error });
  const { promote, source, withoutSource, withoutArchive, exactUsers, demote, force, follow, startOver, ...others } =
    command.opts<PromoteOptions & { readonly follow?: true; readonly startOver?: true }>();
  if (exactUsers === true && promote !== true) fail("--exact-users needs --promote");
  if (demote === true && (source ?? follow) === undefined) fail("--demote needs --promote --source, or --follow");
  if (force === true && (promote ?? startOver) === undefined) fail("--force needs --promote or --start-over");
  if (promote === true && (source ?? withoutSource) === undefined)
    fail("--promote needs --source URL, or --without-source if the source is lost");
  if (promote !== true && (source ?? withoutSource ?? withoutArchive) !== undefined)
    fail("--source, --without-source and --without-archive need --promote");
  if (source === undefined && Object.keys(others).some((name) => /^from[A-Z]/.test(name)))
    fail("the options that begin with --from- need --source");
}
