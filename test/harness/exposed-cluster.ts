/** A cluster that other hosts could reach, if it were not alone in a network namespace. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { SHERD_CLI, SherdProcess } from "@sherd/testkit";
import { expect, type TestContext } from "vitest";
import { newDirectory } from "./directory.ts";
import { type Run, run } from "./external-programs.ts";
import { newNamespace } from "./network/namespace.ts";

export const HOSTS = { a: "10.0.0.1", b: "10.0.0.2" } as const;
type Name = keyof typeof HOSTS;

const SEND = `
const { RespConnection, RespError } = await import("@sherd/client");
const [host, ca, password, ...command] = process.argv.slice(1);
const tls = { ca: (await import("node:fs")).readFileSync(ca) };
const connection = await RespConnection.open({ host, port: 6379, tls, ...(password && { password }) });
const reply = await connection.call(command);
connection.destroy();
if (reply instanceof RespError) throw new Error(reply.message);`;

/** Two nodes on the default ports, without the preset. */
export class ExposedCluster {
  readonly directory: string = newDirectory();
  readonly clusterFile: string = join(this.directory, "cluster.json");
  readonly runner: readonly string[];
  readonly #context: TestContext;

  private constructor(context: TestContext, runner: readonly string[]) {
    this.#context = context;
    this.runner = runner;
  }

  static async create(context: TestContext): Promise<ExposedCluster> {
    const cluster = new ExposedCluster(context, await newNamespace(context));
    for (const host of Object.values(HOSTS))
      expect(await cluster.#run("ip", "address", "add", host, "dev", "lo")).toMatchObject({ code: 0 });
    cluster.writeFile();
    return cluster;
  }

  writeFile(fields: object = {}): void {
    const nodes = Object.entries(HOSTS).map(([name, host]) => ({ name, host }));
    const file = { cluster: "5".repeat(40), shards: 1, replicas: 1, nodes, ...fields };
    writeFileSync(this.clusterFile, JSON.stringify(file));
  }

  /** Runs a subcommand until the test ends. */
  spawn(...args: string[]): SherdProcess {
    const child = new SherdProcess(args, this.runner);
    this.#context.onTestFinished(async () => void (await child.signal("SIGKILL")));
    return child;
  }

  /** Starts both nodes, and resolves when they are ready. */
  async start(flagsOf: (name: Name) => readonly string[]): Promise<Record<Name, SherdProcess>> {
    const common = ["--cluster", this.clusterFile, "--data", join(this.directory, "data"), "--supervised"];
    const spawn = (name: Name) => this.spawn("node", ...common, "--name", name, ...flagsOf(name));
    const nodes = { a: spawn("a"), b: spawn("b") };
    await Promise.all([nodes.a.ready, nodes.b.ready]);
    return nodes;
  }

  sherd(...args: string[]): Promise<Run> {
    return this.#run(process.execPath, SHERD_CLI, ...args);
  }

  /** Sends a command to node a, over TLS. */
  async send({ ca, password = "" }: { ca: string; password?: string }, command: string): Promise<void> {
    const args = ["--input-type=module", "--eval", SEND, HOSTS.a, ca, password, ...command.split(" ")];
    expect(await this.#run(process.execPath, ...args)).toMatchObject({ code: 0 });
  }

  #run(...command: string[]): Promise<Run> {
    const [program = "", ...args] = [...this.runner, ...command];
    return run(program, args);
  }
}
