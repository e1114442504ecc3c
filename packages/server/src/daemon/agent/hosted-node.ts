import { setTimeout as sleep } from "node:timers/promises";
import { addressesOf, type ClusterFileNode } from "../../planning/cluster-file.ts";
import { mainThreadCpuTicks } from "../cpu-time.ts";
import type { RunFile } from "../data-directory.ts";
import { isBootstrapped, readableNodeId, wasRemoved } from "../identity.ts";
import { LOG_FILE_BYTES_MAX, STOP_MS_MAX } from "../limits.ts";
import { describeExit, EXIT_REFUSED, Supervision, type SupervisionLimits } from "../supervision.ts";
import { HostedProcess, type ProcessOptions } from "./hosted-process.ts";
import type { NodeReport, NodeState } from "./protocol.ts";
import { keepTail, readTail } from "./tail.ts";

/** After this many missed polls the node is reported as hung. `Supervision` kills it later. */
const MISSED_POLLS_HUNG = 3;
/** A process that is not a child emits no exit event, so its exit is polled for. */
const EXIT_POLL_MS = 50;
/** After SIGKILL, only a hung disk write keeps a process alive. */
const KILL_MS_MAX = 5_000;
/** The amount of a node's last output that a report includes. */
const LAST_OUTPUT_BYTES_MAX = 2_048;
/** What remains of a node's output when it has grown too large. The node's log has its warnings too. */
const KEPT_OUTPUT_BYTES = 65_536;

export interface HostedNodeOptions extends Omit<ProcessOptions, "onExit"> {
  readonly node: () => ClusterFileNode;
  readonly limits?: SupervisionLimits | undefined;
}

/**
 * One node on this host, managed by a reconciliation loop. `poll` compares the desired state with the actual process,
 * regardless of who started it, and acts on the difference. A restarted agent therefore needs only the desired state.
 */
export class HostedNode {
  readonly #options: HostedNodeOptions;
  readonly #process: HostedProcess;
  #supervision: Supervision;
  #wanted = false;
  #missedPolls = 0;
  /** The timer of the pending restart. */
  #restart: NodeJS.Timeout | undefined;
  #stopping = false;
  #problem: string | undefined;
  #polling: Promise<void> | undefined;

  constructor(options: HostedNodeOptions) {
    this.#options = options;
    this.#process = new HostedProcess({ ...options, onExit: (code, signal) => this.#ended(code, signal) });
    this.#supervision = new Supervision(options.label, options.limits);
    this.#suspend();
  }

  get running(): boolean {
    return this.#process.pid !== undefined;
  }

  /** Starts the node and keeps it running. Earlier failures are forgotten. */
  async start(): Promise<void> {
    this.#suspend();
    this.#supervision = new Supervision(this.#options.label, this.#options.limits);
    this.#wanted = true;
    this.#problem = undefined;
    await this.poll();
  }

  /** Stops the node gracefully, and kills it after STOP_MS_MAX. Throws SHERD_PROCESS_STAYS if it does not exit. */
  async stop(): Promise<void> {
    this.#suspend();
    await this.poll();
    const { pid } = this.#process;
    if (pid === undefined) return;
    this.#stopping = true;
    try {
      this.#process.signal("SIGTERM");
      if (await this.#exitsWithin(pid, STOP_MS_MAX)) return;
      this.#options.print(`${this.#options.label} has not stopped within ${STOP_MS_MAX / 1_000} s; killing it`);
      await this.#kill(pid);
    } finally {
      this.#stopping = false;
    }
  }

  /** Throws SHERD_PROCESS_STAYS if the process does not exit. */
  async kill(): Promise<void> {
    this.#suspend();
    await this.poll();
    const { pid } = this.#process;
    if (pid !== undefined) await this.#kill(pid);
  }

  /** Stops supervising the node, and leaves its process running. */
  async release(): Promise<void> {
    this.#suspend();
    await this.refresh();
  }

  /** Must be called every WATCH_MS. Missed polls are counted only here, so additional polls do not speed up a kill. */
  async watch(): Promise<void> {
    await this.refresh();
    if (!this.running) return;
    this.#missedPolls = this.#process.responds ? 0 : this.#missedPolls + 1;
    for (const action of this.#supervision.poll(() => mainThreadCpuTicks(this.#process.pid))) {
      if (action.kind === "print") this.#options.print(action.text);
      else if (action.kind === "kill") await this.#reporting(() => this.#process.signal("SIGKILL"));
    }
    await this.#reporting(() => keepTail(this.#options.output, LOG_FILE_BYTES_MAX, KEPT_OUTPUT_BYTES));
  }

  /** Like `poll`, but records an error in the node's report instead of throwing it. The next poll tries again. */
  refresh(): Promise<void> {
    return this.#reporting(() => this.poll());
  }

  /** Reconciles once. Concurrent callers share the same run. */
  poll(): Promise<void> {
    this.#polling ??= this.#poll().finally(() => {
      this.#polling = undefined;
    });
    return this.#polling;
  }

  report(): NodeReport {
    const { directory } = this.#options;
    const node = this.#options.node();
    const run = this.running ? this.#process.run : undefined;
    return {
      id: this.running && isBootstrapped(directory) ? readableNodeId(directory) : undefined,
      name: node.name,
      addresses: addressesOf(node),
      state: this.#stateWith(run),
      pid: this.#process.pid,
      begun: isBootstrapped(directory),
      ...(!this.running && wasRemoved(directory) && { removed: true }),
      failures: this.#supervision.failures(performance.now()),
      problem: run?.waitsFor ?? this.#problem,
      progress: run?.progress,
    };
  }

  #stateWith(run: RunFile | undefined): NodeState {
    if (!this.running) {
      if (!this.#wanted) return "stopped";
      return this.#supervision.state === "refused" ? "refused" : "ended";
    }
    if (this.#stopping) return "stopping";
    if (run?.readyAtMs === undefined) return run?.waitsFor === undefined ? "starting" : "waiting";
    return this.#missedPolls >= MISSED_POLLS_HUNG ? "hangs" : "ready";
  }

  #suspend(): void {
    clearTimeout(this.#restart);
    this.#restart = undefined;
    this.#wanted = false;
    this.#supervision.stopping();
  }

  async #poll(): Promise<void> {
    if (!(await this.#process.poll())) return;
    if (this.#process.responds) this.#supervision.heartbeat();
    if (this.#supervision.state === "starting" && this.#process.run?.readyAtMs !== undefined) {
      this.#supervision.ready(performance.now());
    }
    if (this.running || !this.#wanted || this.#restart !== undefined || this.#supervision.state === "refused") return;
    this.#missedPolls = 0;
    this.#process.start();
  }

  async #reporting(act: () => void | Promise<void>): Promise<void> {
    try {
      await act();
    } catch (error) {
      const { message } = error as Error;
      if (message !== this.#problem) this.#options.print(`${this.#options.label}: ${message}`);
      this.#problem = message;
    }
  }

  #ended(code: number | null, signal: NodeJS.Signals | null): void {
    if (!this.#wanted) return;
    const said = readTail(this.#options.output, LAST_OUTPUT_BYTES_MAX).trim();
    const removed = code === EXIT_REFUSED && wasRemoved(this.#options.directory);
    this.#problem = removed
      ? "it was removed from the cluster; `sherd machine remove --delete-data` deletes its directory"
      : `${describeExit(code, signal)}${said === "" ? "" : `: ${said}`}`;
    if (code === EXIT_REFUSED && !removed) this.#options.print(`${this.#options.label} ${this.#problem}`);
    const actions = removed ? this.#supervision.removed() : this.#supervision.exited(performance.now(), code, signal);
    for (const action of actions) {
      if (action.kind === "print") this.#options.print(action.text);
      else if (action.kind === "start") this.#startAfter(action.afterMs);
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
    if (await this.#exitsWithin(pid, KILL_MS_MAX)) return;
    throw this.#process.stays("has not exited after SIGKILL");
  }

  /** Waits for the exit of the process `pid` specifically, because the node may get a new process meanwhile. */
  async #exitsWithin(pid: number, ms: number): Promise<boolean> {
    const untilMs = performance.now() + ms;
    while (this.#process.pid === pid) {
      if (performance.now() >= untilMs) return false;
      await sleep(EXIT_POLL_MS);
      await this.poll();
    }
    return true;
  }
}
