#!/usr/bin/env node
import { Command, CommanderError } from "commander";
import { VERSION } from "../daemon/version.ts";
import { EXIT } from "../terminal/exit-codes.ts";

interface Subcommand {
  register(program: Command): void;
}

/** Subcommands are loaded on demand, so that `sherd get` does not pay for loading what `sherd start` needs. */
const SUBCOMMANDS: readonly { readonly names: readonly string[]; load(): Promise<Subcommand> }[] = [
  { names: ["start"], load: () => import("./start.ts") },
  { names: ["node"], load: () => import("./node.ts") },
  { names: ["config"], load: () => import("./config.ts") },
  { names: ["plan"], load: () => import("./plan.ts") },
  { names: ["status"], load: () => import("./status.ts") },
  { names: ["events"], load: () => import("./events.ts") },
  { names: ["cluster"], load: () => import("./cluster.ts") },
  { names: ["machine"], load: () => import("./machine.ts") },
  { names: ["wait"], load: () => import("./wait.ts") },
  { names: ["get", "put", "set", "delete", "del"], load: () => import("./kv.ts") },
  { names: ["export"], load: () => import("./export.ts") },
  { names: ["backup"], load: () => import("./backup.ts") },
  { names: ["restore"], load: () => import("./restore.ts") },
  { names: ["import"], load: () => import("./import.ts") },
  { names: ["copy"], load: () => import("./copy.ts") },
  { names: ["acl"], load: () => import("./acl.ts") },
  { names: ["check"], load: () => import("./check.ts") },
  { names: ["bench"], load: () => import("./bench.ts") },
];

/** Commander's flags for printing the version. */
const VERSION_FLAGS: ReadonlySet<string> = new Set(["-V", "--version"]);

async function main(argv: readonly string[]): Promise<void> {
  const program = new Command("sherd")
    .description("a sharded, replicated, durable key/value store that speaks the Redis protocol")
    .version(VERSION)
    .exitOverride()
    .showHelpAfterError("(--help shows the options)");
  const [first = ""] = argv;
  const asked = SUBCOMMANDS.filter((subcommand) => subcommand.names.includes(first));
  const wanted = asked.length > 0 || VERSION_FLAGS.has(first) ? asked : SUBCOMMANDS;
  for (const subcommand of wanted) (await subcommand.load()).register(program);
  // Subcommands created with `command()` inherit the program's settings, including `exitOverride`.
  await program.parseAsync(argv, { from: "user" });
}

process.stdout.on("error", (error: NodeJS.ErrnoException) => {
  // EPIPE means that the reader has closed the pipe, as in `sherd status | head`, which needs no message.
  if (error.code !== "EPIPE") process.stderr.write(`Standard output cannot be written: ${error.message}.\n`);
  const [first = "", second = "-"] = process.argv.slice(2);
  const serves = ["start", "node"].includes(first) || (first === "machine" && second.startsWith("-"));
  // Servers keep running without their output, and other commands exit.
  if (!serves) process.exit(EXIT.error);
});

try {
  await main(process.argv.slice(2));
} catch (error) {
  if (!(error instanceof CommanderError)) throw error;
  // Commander has printed the error. Its exit code 1 is replaced, because 1 means a negative result here (see `EXIT`).
  process.exitCode = error.exitCode === 0 ? EXIT.ok : EXIT.error;
}
