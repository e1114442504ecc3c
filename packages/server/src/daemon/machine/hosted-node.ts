import { setTimeout as sleep } from "node:timers/promises";
import { addressesOf, type ClusterFileNode } from "../cluster-file.ts";
import type { RunFile } from "../data-directory.ts";
import { hasBegun, wasRemoved } from "../identity.ts";
import { STOP_MS_MAX } from "../limits.ts";
import { EXIT_REFUSED, endText, Supervision, type SupervisionLimits } from "../supervision.ts";
import { HostedProcess, type ProcessOptions } from "./hosted-process.ts";
import type { NodeReport, NodeState } from "./protocol.ts";
import { readTail } from "./tail.ts";

/** Silent for so many looks it is said to hang. Supervision kills it later. */
const SILENT_LOOKS_TOLD = 3;
/** The end of a process that is not our child is no event: it is looked for. */
const END_POLL_MS = 50;
/** After SIGKILL only a write that the disk does not end keeps a process. */
const KILL_MS_MAX = 5_000;
/** Of what a node said last, for a report. */
const LAST_WORDS_BYTES_MAX = 2_048;

export interface HostedNodeOptions extends Omit<ProcessOptions, "onEnd"> {
  readonly node: () => ClusterFileNode;
  readonly limits?: SupervisionLimits | undefined;
}

/**
 * One node of this machine. `look` compares what is wished with the process that there is, whoever
 * started it, and acts. So a daemon that starts again needs nothing but the wish.
 */
export class HostedNode {
  readonly #options: HostedNodeOptions;
  readonly #process: HostedProcess;
  #supervision: Supervision;
  #wanted = false;
  #silentLooks = 0;
  /** Its next start, after one that ended. */
  #restart: NodeJS.Timeout | undefined;
  #stopping = false;
  #problem: string | undefined;
  #looking: Promise<void> | undefined;

  constructor(options: HostedNodeOptions) {
    this.#options = options;
    this.#process = new HostedProcess({ ...options, onEnd: (code, signal) => this.#ended(code, signal) });
    this.#supervision = new Supervision(options.label, options.limits);
    this.#rest();
  }

  get running(): boolean {
    return this.#process.pid !== undefined;
  }

  /** Keeps it running from now on. What went wrong before is forgotten. */
  async start(): Promise<void> {
    this.#rest();
    this.#supervision = new Supervision(this.#options.label, this.#options.limits);
    this.#wanted = true;
    this.#problem = undefined;
    await this.look();
  }

  /** Lets it close, and kills it if that takes too long. Throws SHERD_PROCESS_STAYS. */
  async stop(): Promise<void> {
    this.#rest();
    await this.look();
    const { pid } = this.#process;
    if (pid === undefined) return;
    this.#stopping = true;
    try {
      this.#process.signal("SIGTERM");
      if (await this.#endsWithin(pid, STOP_MS_MAX)) return;
      this.#options.say(`${this.#options.label} has not stopped within ${STOP_MS_MAX / 1_000} s; killing it`);
      await this.#kill(pid);
    } finally {
      this.#stopping = false;
    }
  }

  /** Throws SHERD_PROCESS_STAYS. */
  async kill(): Promise<void> {
    this.#rest();
    await this.look();
    const { pid } = this.#process;
    if (pid !== undefined) await this.#kill(pid);
  }

  /** Leaves its process alone from now on. */
  async release(): Promise<void> {
    this.#rest();
    await this.refresh();
  }

  /** For a timer, every WATCH_MS: silence is counted here alone, however often others look. */
  async watch(): Promise<void> {
    await this.refresh();
    if (!this.running) return;
    this.#silentLooks = this.#process.responds ? 0 : this.#silentLooks + 1;
    for (const order of this.#supervision.look()) {
      if (order.kind === "say") this.#options.say(order.text);
      else if (order.kind === "kill") await this.#reporting(() => this.#process.signal("SIGKILL"));
    }
  }

  /** As `look`, for who only wants to know: what goes wrong is in the report, and looked at again the next time. */
  refresh(): Promise<void> {
    return this.#reporting(() => this.look());
  }

  /** Looks once; who asks during a look is answered by it. */
  look(): Promise<void> {
    this.#looking ??= this.#look().finally(() => {
      this.#looking = undefined;
    });
    return this.#looking;
  }

  report(): NodeReport {
    const { directory } = this.#options;
    const node = this.#options.node();
    const run = this.running ? this.#process.run : undefined;
    return {
      name: node.name,
      addresses: addressesOf(node),
      state: this.#stateWith(run),
      pid: this.#process.pid,
      begun: hasBegun(directory),
      ...(!this.running && wasRemoved(directory) && { removed: true }),
      failures: this.#supervision.failures(performance.now()),
      problem: run?.waitsFor ?? this.#problem,
    };
  }

  #stateWith(run: RunFile | undefined): NodeState {
    if (!this.running) {
      if (!this.#wanted) return "stopped";
      return this.#supervision.state === "refused" ? "refused" : "ended";
    }
    if (this.#stopping) return "stopping";
    if (run?.readyAtMs === undefined) return run?.waitsFor === undefined ? "starting" : "waiting";
    return this.#silentLooks >= SILENT_LOOKS_TOLD ? "hangs" : "ready";
  }

  #rest(): void {
    clearTimeout(this.#restart);
    this.#restart = undefined;
    this.#wanted = false;
    this.#supervision.stopping();
  }

  async #look(): Promise<void> {
    if (!(await this.#process.look())) return;
    if (this.#process.responds) this.#supervision.heartbeat();
    if (this.#supervision.state === "starting" && this.#process.run?.readyAtMs !== undefined) {
      this.#supervision.ready(performance.now());
    }
    if (this.running || !this.#wanted || this.#restart !== undefined || this.#supervision.state === "refused") return;
    this.#silentLooks = 0;
    this.#process.start();
  }

  async #reporting(act: () => void | Promise<void>): Promise<void> {
    try {
      await act();
    } catch (error) {
      const { message } = error as Error;
      if (message !== this.#problem) this.#options.say(`${this.#options.label}: ${message}`);
      this.#problem = message;
    }
  }

  #ended(code: number | null, signal: NodeJS.Signals | null): void {
    if (!this.#wanted) return;
    const said = readTail(this.#options.output, LAST_WORDS_BYTES_MAX).trim();
    const removed = code === EXIT_REFUSED && wasRemoved(this.#options.directory);
    this.#problem = removed
      ? "it was removed from the cluster; `sherd machine remove --delete-data` deletes its directory"
      : `${endText(code, signal)}${said === "" ? "" : `: ${said}`}`;
    if (code === EXIT_REFUSED && !removed) this.#options.say(`${this.#options.label} ${this.#problem}`);
    const orders = removed ? this.#supervision.removed() : this.#supervision.exited(performance.now(), code, signal);
    for (const order of orders) {
      if (order.kind === "say") this.#options.say(order.text);
      else if (order.kind === "start") this.#startAfter(order.afterMs);
    }
  }

  #startAfter(ms: number): void {
    this.#restart = setTimeout(() => {
      this.#restart = undefined;
      void this.refresh();
    }, ms);
  }

  async #kill(pid: number): Promise<void> {
    this.#process.signal("SIGKILL");
    if (await this.#endsWithin(pid, KILL_MS_MAX)) return;
    throw this.#process.stays("has not ended, though it was killed");
  }

  /** Another process may have been started for the node meanwhile. */
  async #endsWithin(pid: number, ms: number): Promise<boolean> {
    const untilMs = performance.now() + ms;
    while (this.#process.pid === pid) {
      if (performance.now() >= untilMs) return false;
      await sleep(END_POLL_MS);
      await this.look();
    }
    return true;
  }
}
