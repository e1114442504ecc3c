import { basename } from "node:path";
import { type RespConnection, RespError, type RespValue } from "@sherd/client";
import { type Command, Option } from "commander";
import { latin1Bytes, SherdError, utf8 } from "../core/base/index.ts";
import type { User } from "../core/execution/acl/index.ts";
import { STAMP_USER } from "../daemon/stamp-user.ts";
import { errorReplyText } from "../remote/types.ts";
import { EXIT, type ExitCode } from "../terminal/exit-codes.ts";
import { countOf } from "../terminal/output.ts";
import { resolveCluster } from "./admin/address.ts";
import { NO_PASSWORD, passwordsIn } from "./admin/passwords.ts";
import { addJsonOption, printReport, type ReportOptions } from "./admin/report.ts";
import { runSubcommand } from "./exit.ts";
import { addConnectionOptions, type ConnectionOptions } from "./options/connection.ts";

interface LoadOptions extends ConnectionOptions, ReportOptions {
  readonly passwords?: "keep" | "replace";
}

export function register(program: Command): void {
  const acl = program
    .command("acl")
    .description("manage the users of a running cluster (for other tasks, use the ACL command over RESP)");
  addJsonOption(addConnectionOptions(acl.command("load"), "resp"))
    .description("create or replace the users listed in an ACL file; other users are not changed")
    .argument("<file>", "a Redis ACL file, with one `user NAME RULE ...` line per user")
    .addOption(
      new Option(
        "--passwords <choice>",
        "what to do if the file has other passwords than the cluster, as for a user that it lacks (default: load nothing)",
      ).choices(["keep", "replace"]),
    )
    .action((file: string, options: LoadOptions) => runSubcommand(() => load(file, options)));
  addJsonOption(acl.command("rescue"))
    .description("create a user with all permissions, if all administrator passwords are lost")
    .argument("<directory>", "data directory of a node running on this host, such as /var/lib/sherd/a")
    .action((directory: string, options: ReportOptions) => runSubcommand(() => rescue(directory, options)));
}

async function rescue(directory: string, options: ReportOptions): Promise<ExitCode> {
  const { requestRescue, RESCUE_USER } = await import("../daemon/rescue.ts");
  const { password, addresses } = await requestRescue(directory);
  const redis = `redis-cli -h ${addresses.host} -p ${addresses.respPort} --user ${RESCUE_USER}`;
  printReport(options, { user: RESCUE_USER, password, host: addresses.host, port: addresses.respPort }, [
    `User ${RESCUE_USER} now has all permissions on every node. Set the passwords that you need, then delete the user:`,
    `  export REDISCLI_AUTH=${password}`,
    `  ${redis} acl users`,
    `  ${redis} acl setuser USER resetpass '>NEW-PASSWORD'`,
    `  ${redis} acl deluser ${RESCUE_USER}`,
    "If the folder of `sherd init` is lost, follow docs/guide/lost-setup.md instead.",
  ]);
  return EXIT.ok;
}

/** Passwords are hashed in this process, so the cluster receives only hashes. */
async function load(file: string, options: LoadOptions): Promise<ExitCode> {
  const { readAclFile } = await import("../daemon/acl-file.ts");
  const { openConnection } = await import("../remote/resp.ts");
  const { DEFAULT_USER, parseUser } = await import("../core/execution/acl/index.ts");
  const { users: listed, warnings } = readAclFile(file);
  const users = listed.filter(({ name }) => name !== STAMP_USER);
  for (const warning of warnings) process.stderr.write(`warning: ${warning}\n`);
  const cluster = resolveCluster(options, "changes");
  const address = await cluster.resp();
  // The setup's modules load the X.509 library, which other files do not need.
  const client =
    basename(file) === "user.acl"
      ? await (await import("./setup/new-client.ts")).newClientOf(file, cluster, address)
      : undefined;
  const connection = await openConnection(address);
  // The connection's own user comes last, because its new rules may forbid loading the others.
  const own = address.credentials?.username ?? "default";
  const rank = (name: string): number => Number(utf8(latin1Bytes(name)) === own);
  const parsed = users.map(parseUser);
  let kept = new Map<string, string[]>();
  try {
    if (options.passwords !== "replace") kept = await passwordsToKeep(connection, parsed, options, client?.name);
    await client?.beforeCreation();
    for (const { name, rules } of [...users].sort((one, other) => rank(one.name) - rank(other.name))) {
      const modifiers = modifiersOf(rules, kept.get(name)).map(latin1Bytes);
      mustBeOk(name, await connection.call(["ACL", "SETUSER", latin1Bytes(name), ...modifiers]));
    }
    client?.afterCreation();
  } finally {
    connection.destroy();
  }
  const isOpen = parsed.some(
    ({ name, enabled, nopass }) => name === DEFAULT_USER && enabled && nopass && !kept.has(name),
  );
  if (isOpen && address.credentials !== undefined) {
    process.stderr.write(
      "warning: the file lets clients in as `default` without a password. To require one, send `ACL SETUSER default >PASSWORD`.\n",
    );
  }
  const loaded = users.map(({ name }) => utf8(latin1Bytes(name)));
  printReport(options, { loaded }, [`Loaded ${countOf(users.length, "user")}.`]);
  return EXIT.ok;
}

/**
 * Returns the hashes that the cluster has for the file's users. The cluster cannot tell a new password from a removed one,
 * and the file may lack one that clients still use. So any difference is refused, unless the passwords are to be kept.
 * A user that the cluster lacks may have been deleted, so it counts as one without passwords, unless it is `newUser`.
 */
async function passwordsToKeep(
  connection: RespConnection,
  users: readonly User[],
  { passwords: choice }: LoadOptions,
  newUser: string | undefined,
): Promise<Map<string, string[]>> {
  const reply = await connection.call(["ACL", "LIST"]);
  if (reply instanceof RespError) {
    throw new SherdError(
      "SHERD_OPERATION_FAILED",
      `The cluster's passwords cannot be read: ${errorReplyText(reply)}.`,
      {
        advice: "Nothing was loaded. If the file's passwords are the current ones, add --passwords replace.",
      },
    );
  }
  const inForce = passwordsIn(reply);
  const kept = new Map<string, string[]>();
  const differing: string[] = [];
  for (const { name, enabled, nopass, passwords } of users) {
    const found = inForce.get(name) ?? (name === newUser ? undefined : []);
    const revokesAll = !enabled && !nopass && passwords.length === 0;
    if (found === undefined || found.includes(NO_PASSWORD) || (revokesAll && choice !== "keep")) continue;
    kept.set(name, found);
    if (nopass || found.toSorted().join() !== passwords.toSorted().join())
      differing.push(`${utf8(latin1Bytes(name))}${inForce.has(name) ? "" : " (new or deleted)"}`);
  }
  if (differing.length === 0 || choice === "keep") return kept;
  throw new SherdError(
    "SHERD_OPERATION_FAILED",
    `The file has other passwords than the cluster for ${differing.join(", ")}, and might bring back a removed one.`,
    {
      advice:
        "Nothing was loaded. Add --passwords keep to load only the rest. Only if none of these passwords has been removed or has leaked, add --passwords replace.",
    },
  );
}

/** Removing a hash fails if it is gone, so a kept password cannot undo a removal that has happened meanwhile. */
function modifiersOf(rules: string, kept: readonly string[] | undefined): string[] {
  const words = rules.split(" ");
  if (kept === undefined) return ["reset", ...words];
  const others = words.filter((word) => !word.startsWith("#") && word !== NO_PASSWORD);
  return [...kept.map((hash) => `!${hash}`), "reset", ...others, ...kept.map((hash) => `#${hash}`)];
}

function mustBeOk(name: string, reply: RespValue): void {
  if (reply === "OK") return;
  const why = reply instanceof RespError ? errorReplyText(reply) : "the reply is not OK";
  throw new SherdError("SHERD_OPERATION_FAILED", `user ${utf8(latin1Bytes(name))}: ${why}.`);
}
