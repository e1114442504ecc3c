import { join, resolve } from "node:path";
import { type Command, Option } from "commander";
import { SherdError } from "../core/base/index.ts";
import { socketText } from "../daemon/ports.ts";
import { userPath } from "../platform/user-path.ts";
import type { Outcome } from "../setup/index.ts";
import { EXIT } from "../terminal/exit-codes.ts";
import { runSubcommand } from "./exit.ts";

interface InitOptions {
  readonly hosts?: string;
  readonly backup?: string;
  readonly renew?: true;
  readonly addHost?: string;
  readonly addClient?: string;
  readonly share?: string;
}

/** Returns a path below the setup's directory, quoted for a shell. */
type PathOf = (...names: string[]) => string;

export function register(program: Command): void {
  const creating = ["hosts", "backup"];
  program
    .command("init")
    .description(
      "prepare a production cluster: write a folder with certificates, passwords, settings and an installer for each host, one for applications, and one for the operator",
    )
    .argument("<directory>", "the directory for the folders; it holds all secrets of the cluster")
    .option("--hosts <name=host,...>", "the hosts, such as a=10.0.0.1,b=10.0.0.2,c=10.0.0.3; the names are optional")
    .option(
      "--backup <location>",
      "where the continuous backup goes: s3://BUCKET/PATH, with this shell's AWS variables, or a directory on the first host",
    )
    .addOption(
      new Option("--renew", "issue new certificates for all folders").conflicts([...creating, "addHost", "addClient"]),
    )
    .addOption(
      new Option("--add-host <name=host>", "add a folder for a node that joins the running cluster").conflicts([
        ...creating,
        "addClient",
      ]),
    )
    .addOption(
      new Option("--add-client <name>", "add a folder for a further application, with a database of its own").conflicts(
        creating,
      ),
    )
    .option("--share <client>", "with --add-client: use the database of that client, and so share its keys")
    .action((directory: string, options: InitOptions) =>
      runSubcommand(async () => {
        process.stdout.write(`${(await run(directory, options)).join("\n")}\n`);
        return EXIT.ok;
      }),
    );
}

async function run(directory: string, options: InitOptions): Promise<string[]> {
  if (directory === "") throw new SherdError("SHERD_CONFIG_INVALID", "The name of the directory is empty.");
  if (options.share !== undefined && options.addClient === undefined)
    throw new SherdError("SHERD_CONFIG_INVALID", "--share needs --add-client.");
  // The help and the shell's completion load every command, and should not load the X.509 library.
  const setup = await import("../setup/index.ts");
  const warn = (warning: string): void => void process.stderr.write(`warning: ${warning}\n`);
  const context = { directory: resolve(userPath(directory)), nowMs: Date.now(), warn };
  const shown = /^[~-]/.test(directory) ? context.directory : directory;
  const path: PathOf = (...names) => setup.shellWord(join(shown, ...names));
  if (options.renew) return afterRenewal(await setup.renewSetup(context), path);
  if (options.addClient !== undefined) {
    const added = await setup.addClient(context, options.addClient, options.share);
    return afterClient(options.addClient, added, path);
  }
  if (options.addHost !== undefined) {
    const [host, ...more] = setup.parseHosts(options.addHost, "--add-host");
    if (host === undefined || more.length > 0)
      throw new SherdError("SHERD_CONFIG_INVALID", "--add-host takes one host.");
    await setup.addHost(context, host);
    return afterHost(host.name, path);
  }
  if (options.hosts === undefined || options.backup === undefined) {
    throw new SherdError(
      "SHERD_CONFIG_INVALID",
      "`sherd init` needs --hosts and --backup for a new cluster, or --renew, --add-host or --add-client for an existing one.",
    );
  }
  const hosts = setup.parseHosts(options.hosts, "--hosts");
  const backup = setup.parseBackupLocation(options.backup, process.env, warn);
  return afterCreation(await setup.createSetup(context, hosts, backup), path);
}

const dayOf = (timeMs: number): string => new Date(timeMs).toISOString().slice(0, 10);

function afterCreation({ setup, expiresAtMs }: Outcome, path: PathOf): string[] {
  const { nodes } = setup.cluster;
  const consoles = nodes.map(({ host, httpPort }) => `https://${socketText(host, httpPort)}/`);
  return [
    `Wrote ${path()}. It has all secrets of the cluster, so keep it private, and keep a copy away from the hosts.`,
    "",
    "1. Copy each host's folder to that host, and run its installer there. For Docker, add --compose.",
    ...nodes.map(({ name, host }) => `     sudo ${name}/install --new-cluster    # on ${host}`),
    "2. Check the cluster from here:",
    `     . ${path("operator", "env")}`,
    "     sherd wait --ready && sherd status",
    `3. Copy ${path("app")} to each application's host. Its file app.env has the REDIS_URL.`,
    "     sudo app/install",
    "",
    `For the console, import ${path("operator", "ca.pem")} into your browser as an authority, and open ${consoles[0]}`,
    `Sign in as operator, with the password in ${path("operator", "passwords", "operator")}.`,
    `The certificates expire on ${dayOf(expiresAtMs)}. Before that, run: sherd init ${path()} --renew`,
  ];
}

function afterRenewal({ setup, expiresAtMs }: Outcome, path: PathOf): string[] {
  const hosts = setup.cluster.nodes.map(({ name }) => name).filter((name) => !setup.retired.includes(name));
  return [
    `Renewed all certificates in ${path()} until ${dayOf(expiresAtMs)}. The keys and passwords are unchanged.`,
    "Copy each folder to its hosts, and install it on one host at a time. New certificates need no restart.",
    ...[...hosts, ...setup.clients].map((name) => `  sudo ${name}/install`),
  ];
}

const afterHost = (name: string, path: PathOf): string[] => [
  `Wrote ${path(name)}. Copy it to its host, and run its installer there. The node joins the running cluster.`,
  `  sudo ${name}/install`,
  "Then wait here until replicas have moved to it:",
  `  . ${path("operator", "env")}`,
  "  sherd wait --ready && sherd status",
];

const afterClient = (name: string, { setup }: Outcome, path: PathOf): string[] => [
  `Wrote ${path(name)}, for database ${setup.databases?.[name] ?? 0}. Create its user in the running cluster:`,
  `  . ${path("operator", "env")}`,
  `  sherd acl load ${path(name, "user.acl")}`,
  "Then copy the folder to the application's hosts, and run its installer there. Its file app.env has the REDIS_URL.",
  `  sudo ${name}/install`,
];
