import { setTimeout as sleep } from "node:timers/promises";
import { RespConnection, type RespValue } from "@sherd/client";
import { until } from "./lab.ts";
import { type Command, QueueProgram, type Tally } from "./queue-program.ts";

/** Six libraries, three nodes and the proxy fit on two cores at this rate. */
const JOB_INTERVAL_MS = 200;
const FORCED_JOB_INTERVAL_MS = 2_000;
/** A fault follows a burst of jobs so closely that pushes, pops and increments are in flight. */
const BURST_JOBS = 12;
const BURST_LEAD_MS = 15;
/** A job counts as lost if it has not run this long after a later one. */
const DRAIN_MS_MAX = 10_000;

type Commands = Readonly<Record<string, Command>>;

/** Runs programs against one address. By default, they are those of the variable PROGRAMS. */
export class QueueLoad {
  readonly programs: readonly QueueProgram[];
  readonly #address: { readonly host: string; readonly port: number };
  readonly #timers: readonly NodeJS.Timeout[];

  constructor(
    host: string,
    port: number,
    commands: Commands = JSON.parse(process.env["PROGRAMS"] as string),
    jobIntervalMs: number = JOB_INTERVAL_MS,
  ) {
    this.#address = { host, port };
    const url = `redis://${host}:${port}`;
    this.programs = Object.entries(commands).map(([name, command]) => new QueueProgram(name, command, url));
    process.on("uncaughtExceptionMonitor", () => this.printLogs());
    this.#timers = [
      setInterval(() => this.#send(1), jobIntervalMs),
      setInterval(() => this.#send(1, true), FORCED_JOB_INTERVAL_MS),
    ];
  }

  /** Sends a command on a new connection. */
  async call(...command: string[]): Promise<RespValue> {
    const connection = new RespConnection(this.#address);
    return connection.call(command).finally(() => connection.destroy());
  }

  async burst(): Promise<void> {
    this.#send(BURST_JOBS);
    await sleep(BURST_LEAD_MS);
  }

  /** Resolves when every program has run a job that was sent after this call. */
  async worksAgain(): Promise<void> {
    await Promise.all(
      this.programs.map((program) => {
        const { name, sent } = program;
        return until(`${name} to run a job`, () => program.hasRunAfter(sent));
      }),
    );
  }

  /** Stops the load, and returns each program's tally by its name. */
  async finish(): Promise<Record<string, Tally>> {
    for (const timer of this.#timers) clearInterval(timer);
    const worked = this.worksAgain();
    this.#send(1, true);
    await worked;
    const endMs = performance.now() + DRAIN_MS_MAX;
    // The first second lets a job run that was enqueued twice.
    do await sleep(1_000);
    while (performance.now() < endMs && !this.programs.every(({ hasRunAll }) => hasRunAll));
    const tallies: Record<string, Tally> = {};
    for (const program of this.programs) {
      tallies[program.name] = program.tally(Number(await this.call("INCRBY", `count:${program.name}`, "0")));
    }
    console.table(tallies);
    return tallies;
  }

  printLogs(): void {
    for (const { name, lines } of this.programs) for (const line of lines) console.error(`${name} | ${line}`);
  }

  stop(): void {
    for (const timer of this.#timers) clearInterval(timer);
    for (const program of this.programs) program.stop();
  }

  #send(count: number, isForced = false): void {
    for (const program of this.programs) program.send(count, isForced);
  }
}
