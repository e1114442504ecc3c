import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import type { ClusterFile } from "../planning/cluster-file.ts";
import { mainThreadCpuTicks } from "./cpu-time.ts";
import { wasRefusedAsCopy, wasRemoved } from "./identity.ts";
import { STOP_MS_MAX, WATCH_MS } from "./limits.ts";
import type { LauncherMessage, NodeMessage } from "./node-process.ts";
import { type Action, EXIT_FAILED, EXIT_REFUSED, Supervision, type SupervisionLimits } from "./supervision.ts";
import { withTimeout } from "./timeout.ts";

export interface LauncherOptions {
  readonly file: ClusterFile;
  readonly clusterFile: string;
  readonly data: string;
  /** The program and leading arguments that run a node. The launcher appends the options of `sherd node`. */
  readonly nodeCommand: readonly [program: string, ...args: string[]];
  /** The nodes' environment. The default is the environment of this process. */
  readonly environment?: NodeJS.ProcessEnv;
  /** Prints one line for the user. */
  readonly print: (line: string) => void;
  readonly limits?: SupervisionLimits;
  readonly watchMs?: number;
}

/** A process to supervise. It speaks the IPC messages of a node. */
export interface Child {
  readonly name: string;
  readonly command: readonly [program: string, ...args: string[]];
  /** Called when the process has refused to start. */
  readonly wasRemoved?: () => boolean;
}

type SupervisorOptions = Pick<LauncherOptions, "environment" | "print" | "limits" | "watchMs"> & {
  /** Returns a message if none of the children may run. It is asked before the start, and whenever one has changed. */
  readonly reasonToStop?: () => string | undefined;
};

/** Runs nodes or a proxy as child processes, and restarts them when they exit or hang. */
export class Supervisor {
  readonly #nodes: SupervisedNode[];
  readonly #print: (line: string) => void;
  readonly #watchMs: number;
  readonly #warnings: Set<string> = new Set();
  #reasonToStop: SupervisorOptions["reasonToStop"];
  #watch: NodeJS.Timeout | undefined;
  #resolveStartupComplete: () => void = () => {};
  #resolveEnded: () => void = () => {};
  #resolveServes: () => void = () => {};
  /** Resolves when a node is ready for the first time. */
  readonly serves: Promise<void> = new Promise((resolve) => {
    this.#resolveServes = resolve;
  });
  /** Resolves when every node is ready, has refused to start, or is waiting for an operator. */
  readonly startupComplete: Promise<void> = new Promise((resolve) => {
    this.#resolveStartupComplete = resolve;
  });
  /** Resolves when no node is running and none will be restarted. */
  readonly ended: Promise<void> = new Promise((resolve) => {
    this.#resolveEnded = resolve;
  });

  constructor(children: readonly Child[], options: SupervisorOptions) {
    this.#print = options.print;
    this.#reasonToStop = options.reasonToStop;
    this.#watchMs = options.watchMs ?? WATCH_MS;
    const watcher: NodeWatcher = { changed: () => this.#changed(), warn: (text) => this.#warn(text) };
    this.#nodes = children.map((child) => new SupervisedNode(child, options, watcher));
  }

  start(): void {
    if (this.#stopIfNeeded()) return;
    for (const node of this.#nodes) node.start();
    this.#watch = setInterval(() => {
      for (const node of this.#nodes) node.poll();
    }, this.#watchMs);
  }

  /** The names of the nodes that are ready. */
  get readyNodes(): string[] {
    return this.#nodes.filter((node) => node.supervision.state === "serving").map((node) => node.name);
  }

  /** No node is running, and none will be restarted. */
  get #hasEnded(): boolean {
    return this.#nodes.every(
      (node) => !node.running && (node.supervision.state === "refused" || node.supervision.state === "stopped"),
    );
  }

  /** Stops all nodes gracefully, and kills those that exceed `STOP_MS_MAX`. Resolves when all processes have exited. */
  async stop(): Promise<void> {
    for (const node of this.#nodes) node.stop();
    if ((await withTimeout(STOP_MS_MAX, this.ended)) === "done") return;
    for (const node of this.#nodes) {
      if (node.running) this.#print(`${node.name} has not stopped within ${STOP_MS_MAX / 1000} s; killing it`);
    }
    this.kill();
    await this.ended;
  }

  /** Kills all nodes immediately. Acknowledged writes are already on disk. */
  kill(): void {
    for (const node of this.#nodes) node.kill();
  }

  /** Prints each distinct warning once. All nodes share their settings, and so report the same warnings. */
  #warn(text: string): void {
    if (this.#warnings.has(text)) return;
    this.#warnings.add(text);
    this.#print(text);
  }

  #stopIfNeeded(): boolean {
    const reason = this.#reasonToStop?.();
    if (reason === undefined) return false;
    this.#reasonToStop = undefined;
    this.#print(reason);
    for (const node of this.#nodes) node.stop();
    this.kill();
    return true;
  }

  #changed(): void {
    if (this.#stopIfNeeded()) return;
    const states = this.#nodes.map((node) => node.supervision.state);
    if (!states.includes("starting") && !states.includes("stopped")) this.#resolveStartupComplete();
    if (states.includes("serving")) this.#resolveServes();
    if (!this.#hasEnded) return;
    clearInterval(this.#watch);
    this.#resolveEnded();
  }
}

/** Supervises the nodes of a cluster file. */
export class Launcher extends Supervisor {
  constructor(options: LauncherOptions) {
    const { file, nodeCommand, clusterFile, data } = options;
    const childOf = (name: string): Child => ({
      name,
      command: [...nodeCommand, "--cluster", clusterFile, "--name", name, "--data", data, "--supervised", "--patient"],
      wasRemoved: () => wasRemoved(join(data, name)),
    });
    super(
      file.nodes.map(({ name }) => childOf(name)),
      { ...options, reasonToStop: () => describeCopies(file, data) },
    );
  }
}

/**
 * If most directories are copies, the others can serve only as part of the original cluster. One could take the place of a
 * node that restarts there, and the copy's clients would then write to the original.
 */
function describeCopies({ nodes }: ClusterFile, data: string): string | undefined {
  const copies = nodes.filter(({ name }) => wasRefusedAsCopy(join(data, name))).length;
  if (2 * copies <= nodes.length) return undefined;
  return `SHERD_DATA_COPIED: ${copies} of the ${nodes.length} nodes in ${data} were refused as copies, so no node runs there. See "Copies of a cluster" in docs/run/operations.md.`;
}

interface NodeWatcher {
  changed(): void;
  warn(text: string): void;
}

/** The process of one node, and the `Supervision` that decides when to restart or kill it. */
class SupervisedNode {
  readonly name: string;
  readonly supervision: Supervision;
  readonly #child: Child;
  readonly #options: SupervisorOptions;
  readonly #watcher: NodeWatcher;
  #process: ChildProcess | undefined;
  #restart: NodeJS.Timeout | undefined;

  constructor(child: Child, options: SupervisorOptions, watcher: NodeWatcher) {
    this.name = child.name;
    this.supervision = new Supervision(child.name, options.limits);
    this.#child = child;
    this.#options = options;
    this.#watcher = watcher;
  }

  get running(): boolean {
    return this.#process !== undefined;
  }

  start(): void {
    const { environment } = this.#options;
    const [program, ...args] = this.#child.command;
    const child = spawn(program, args, { stdio: ["ignore", "ignore", "pipe", "ipc"], env: environment });
    this.#process = child;
    child.on("message", (message: NodeMessage) => this.#onMessage(message));
    // A process that failed to spawn emits "error", and "close" may or may not follow. Only the first one counts.
    const exited = (code: number | null, signal: NodeJS.Signals | null): void => {
      if (this.#process === child) this.#exited(code, signal);
    };
    child.on("error", (error) => {
      this.#options.print(`${this.name}: ${error.message}`);
      if (child.pid === undefined) exited(EXIT_FAILED, null);
    });
    // "close" is used instead of "exit", so that the node's last output is printed first.
    child.on("close", exited);
    // `stderr` is undefined if the spawn failed for lack of file descriptors.
    if (child.stderr) createInterface({ input: child.stderr }).on("line", (line) => this.#options.print(line));
  }

  poll(): void {
    if (this.running) this.#carryOut(this.supervision.poll(() => mainThreadCpuTicks(this.#process?.pid)));
  }

  stop(): void {
    this.supervision.stopping();
    clearTimeout(this.#restart);
    if (this.#process === undefined) {
      this.#watcher.changed();
    } else if (this.#process.connected) {
      const message: LauncherMessage = { kind: "stop" };
      // A failed send means that the process is already exiting, which is what `Launcher.stop` waits for.
      this.#process.send(message, () => {});
    } else {
      this.#process.kill("SIGTERM");
    }
  }

  kill(): void {
    this.#process?.kill("SIGKILL");
  }

  #onMessage(message: NodeMessage): void {
    this.supervision.heartbeat();
    if (message.kind === "waiting") {
      this.#options.print(message.text);
      this.supervision.waiting();
      this.#watcher.changed();
    }
    if (message.kind !== "ready") return;
    if (this.supervision.state === "waiting") this.#options.print(`${this.name} is ready`);
    for (const warning of message.warnings) this.#watcher.warn(warning);
    this.supervision.ready(performance.now());
    this.#watcher.changed();
  }

  #exited(code: number | null, signal: NodeJS.Signals | null): void {
    this.#process = undefined;
    const removed = code === EXIT_REFUSED && this.#child.wasRemoved?.() === true;
    this.#carryOut(removed ? this.supervision.removed() : this.supervision.exited(performance.now(), code, signal));
    this.#watcher.changed();
  }

  #carryOut(actions: readonly Action[]): void {
    for (const action of actions) {
      if (action.kind === "print") this.#options.print(action.text);
      else if (action.kind === "kill") this.kill();
      else if (action.afterMs === 0) this.start();
      else this.#restart = setTimeout(() => this.start(), action.afterMs);
    }
  }
}
