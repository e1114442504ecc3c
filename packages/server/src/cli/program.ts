/** The tree of commands, from which the help, shell completion and docs/run/cli.md are derived. */
import { Command, Help } from "commander";
import { VERSION } from "../daemon/version.ts";
import { refuseMisplacedUrls } from "./options/misplaced-urls.ts";
import { checkUnusedOptions } from "./options/unused-options.ts";
import { refuseUnknownVariables } from "./options/variables.ts";

interface Subcommand {
  readonly name: string;
  readonly alias?: string;
  /** The line in `sherd --help`. The command's own help has the full description. */
  readonly summary: string;
  load(): Promise<{ register(program: Command): void }>;
}

const HELP = "Get help:";

/** Subcommands are loaded on demand, so that `sherd get` does not pay for loading what `sherd start` needs. */
const TASKS: Readonly<Record<string, readonly Subcommand[]>> = {
  "Run nodes:": [
    { name: "start", summary: "start a whole cluster on this host", load: () => import("./start.ts") },
    { name: "init", summary: "prepare a production cluster on several hosts", load: () => import("./init.ts") },
    { name: "plan", summary: "print a cluster file for several hosts", load: () => import("./plan.ts") },
    { name: "permit", summary: "let a host's nodes form a new cluster", load: () => import("./permit.ts") },
    { name: "node", summary: "run one node", load: () => import("./node.ts") },
    { name: "machine", summary: "run the host agent, or control its nodes", load: () => import("./machine.ts") },
    { name: "proxy", summary: "hide failovers from any Redis client", load: () => import("./proxy.ts") },
    { name: "config", summary: "print the effective settings", load: () => import("./config.ts") },
  ],
  "Watch and manage a cluster:": [
    { name: "status", summary: "show nodes, shards and problems", load: () => import("./status.ts") },
    { name: "events", summary: "show the event log", load: () => import("./events.ts") },
    { name: "wait", summary: "wait until every shard has a leader", load: () => import("./wait.ts") },
    { name: "cluster", summary: "create, resize, upgrade and repair a cluster", load: () => import("./cluster.ts") },
    { name: "setup", summary: "rotate secrets and replace hosts after init", load: () => import("./setup.ts") },
    { name: "acl", summary: "load users, or regain access", load: () => import("./acl.ts") },
  ],
  "Read and write keys:": [
    { name: "get", summary: "print the value of a key", load: () => import("./kv.ts") },
    { name: "put", alias: "set", summary: "set the value of a key", load: () => import("./kv.ts") },
    { name: "delete", alias: "del", summary: "delete a key", load: () => import("./kv.ts") },
  ],
  "Back up and move data:": [
    { name: "backup", summary: "write a dated or continuous backup", load: () => import("./backup.ts") },
    { name: "restore", summary: "restore the keys as of a past time", load: () => import("./restore.ts") },
    { name: "changes", summary: "print what has changed, from an archive", load: () => import("./changes.ts") },
    { name: "export", summary: "write all keys to a file", load: () => import("./export.ts") },
    { name: "import", summary: "load an export, or Redis' RDB or AOF files", load: () => import("./import.ts") },
    { name: "copy", summary: "copy or migrate keys between two stores", load: () => import("./copy.ts") },
  ],
  "Test and measure:": [
    { name: "check", summary: "check a store's replies, or a node's data", load: () => import("./check.ts") },
    { name: "bench", summary: "measure throughput, latency or failover time", load: () => import("./bench.ts") },
  ],
  [HELP]: [{ name: "completion", summary: "print a shell's completion script", load: () => import("./completion.ts") }],
};

const CLUSTER_TASKS: Readonly<Record<string, readonly string[]>> = {
  "Add and remove nodes:": ["create", "grow", "token", "drain", "remove", "replicas"],
  "Move slots between shards:": ["reshard", "move-slots", "rebalance"],
  "Maintain a cluster:": ["upgrade", "verify", "compact"],
  "Recover from failures:": ["replace", "heal", "recover", "resume"],
};

const SUBCOMMANDS = Object.entries(TASKS).flatMap(([task, all]) => all.map((one) => ({ ...one, task })));

/** These headings come first, so a command's own options precede the shared ones. Others follow as they are declared. */
const FIRST_HEADINGS = ["Options:", ...Object.keys(CLUSTER_TASKS)];

/** Commander's flags for printing the version. */
const VERSION_FLAGS: ReadonlySet<string> = new Set(["-V", "--version"]);

/** Commander's errors repeat the wrong argument, which may hold a password, as in `--pasword=secret` or in a URL. */
const withoutSecrets = (message: string): string =>
  message.replace(/(unknown option '[^=']*)=.*'/s, "$1'").replace(/:\/\/.*@/s, "://...@");

/** Subcommands created with `command()` inherit these settings. */
function emptyProgram(): Command {
  const standard = new Help();
  return new Command("sherd")
    .description("a sharded, replicated, durable key/value store that speaks the Redis protocol")
    .version(VERSION)
    .exitOverride()
    .showHelpAfterError("(--help shows the options)")
    .configureOutput({ outputError: (message, write) => write(withoutSecrets(message)) })
    .configureHelp({
      subcommandTerm: (command) => standard.subcommandTerm(command).replace(" [options]", ""),
      groupItems(all, visible, headingOf) {
        const groups = standard.groupItems(all, visible, headingOf);
        return new Map([...FIRST_HEADINGS, ...groups.keys()].map((heading) => [heading, groups.get(heading) ?? []]));
      },
    });
}

/** Builds the part of the tree that a command line with this first argument needs, or else the whole tree. */
export async function loadProgram(first = ""): Promise<Command> {
  const program = emptyProgram();
  const asked = SUBCOMMANDS.filter(({ name, alias }) => first === name || first === alias);
  const wanted = asked.length > 0 || VERSION_FLAGS.has(first) ? asked : SUBCOMMANDS;
  for (const subcommand of wanted) {
    // One file may register several commands.
    if (findCommand(program, subcommand.name) === undefined) (await subcommand.load()).register(program);
    findCommand(program, subcommand.name)?.summary(subcommand.summary).helpGroup(subcommand.task);
  }
  const cluster = findCommand(program, "cluster");
  if (cluster !== undefined) {
    for (const [task, names] of Object.entries(CLUSTER_TASKS))
      for (const name of names) findCommand(cluster, name)?.helpGroup(task);
    cluster.commandsGroup(HELP).helpCommand(true);
  }
  return checkUnusedOptions(refuseUnknownVariables(refuseMisplacedUrls(program)))
    .commandsGroup(HELP)
    .helpCommand(true);
}

/** Builds the top of the tree without loading anything. Its commands have only their names and summaries. */
export function outlineProgram(): Command {
  const program = emptyProgram();
  for (const { name, summary } of SUBCOMMANDS) program.command(name).summary(summary);
  return program;
}

export const findCommand = (parent: Command, name: string): Command | undefined =>
  parent.commands.find((command) => command.name() === name || command.aliases().includes(name));
