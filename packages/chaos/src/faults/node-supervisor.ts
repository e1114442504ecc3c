import { setTimeout as sleep } from "node:timers/promises";
import { Violation } from "@sherd/sim/world";
import type { NodeSpec, ProcessCluster } from "@sherd/testkit";
import { NODE_READY_MS_MAX, NODE_STOP_MS_MAX } from "../limits.ts";

const LOG_TAIL_CHARACTERS = 5_000;

/** Starts and stops the nodes, and tracks which of them should be running. An unexpected exit is a violation. */
export class NodeSupervisor {
  readonly #cluster: ProcessCluster;
  readonly #host: (name: string, addressVersion: number) => string;
  readonly #onViolation: (violation: Violation) => void;
  /** The nodes that are allowed to be down or to exit. */
  readonly #mayExit = new Set<string>();
  #addressVersion = 0;
  #closed = false;
  readonly #addressVersions = new Map<string, number>();

  constructor(
    cluster: ProcessCluster,
    host: (name: string, addressVersion: number) => string,
    onViolation: (violation: Violation) => void,
  ) {
    this.#cluster = cluster;
    this.#host = host;
    this.#onViolation = onViolation;
  }

  get names(): readonly string[] {
    return this.#cluster.names;
  }

  get specs(): readonly NodeSpec[] {
    return this.#cluster.file.nodes;
  }

  /**
   * Increases each time all nodes change their addresses at once, which invalidates every address that clients know.
   */
  get addressVersion(): number {
    return this.#addressVersion;
  }

  /** Allows the node to exit until it is next started. */
  allowExit(name: string): void {
    this.#mayExit.add(name);
  }

  isRunning(name: string): boolean {
    return this.#cluster.isRunning(name);
  }

  /** Returns whether the node has exited, or exits within `withinMs`. If so, the end of its log must contain `why`. */
  async hasExited(name: string, withinMs: number, why: string): Promise<boolean> {
    const timeout = new AbortController();
    const waited = sleep(withinMs, false, { signal: timeout.signal }).catch(() => false);
    const { exited: ended } = this.#cluster.process(name);
    const gone = await Promise.race([ended.then(() => true), waited]).finally(() => timeout.abort());
    const logTail = this.#cluster.log(name).slice(-LOG_TAIL_CHARACTERS);
    if (gone && !this.#closed && !logTail.includes(why)) {
      throw new Violation("a node logs why it exits", `${name} exited without logging ${why}:\n${logTail}`);
    }
    return gone;
  }

  async kill(name: string): Promise<void> {
    this.allowExit(name);
    await this.#cluster.kill(name);
  }

  signal(name: string, signal: "SIGSTOP" | "SIGCONT"): void {
    process.kill(this.#cluster.process(name).pid, signal);
  }

  /** Starts the node unless it is running, and resolves when it is ready. */
  async start(name: string): Promise<void> {
    if (this.#closed) return;
    this.#mayExit.delete(name);
    if (this.isRunning(name)) return;
    const node = this.#cluster.spawn(name);
    void node.exited.then(({ code, signal }) => {
      if (this.#closed || this.#mayExit.has(name)) return;
      const how = signal === null ? `with exit code ${code}` : `by ${signal}`;
      this.#onViolation(new Violation("a node does not exit unexpectedly", `${name} exited ${how}:\n${node.output}`));
    });
    const timeout = new AbortController();
    await Promise.race([
      node.ready,
      sleep(NODE_READY_MS_MAX, undefined, { signal: timeout.signal }).then(() => {
        throw new Violation("a started node is ready in time", `${name} was not ready after ${NODE_READY_MS_MAX} ms`);
      }),
    ]).finally(() => timeout.abort());
  }

  async startAll(): Promise<void> {
    await Promise.all(this.names.map((name) => this.start(name)));
  }

  /** Assigns a new address to the node for its next start. */
  async move(name: string): Promise<void> {
    await this.#cluster.move(name, this.#nextHost(name));
  }

  async moveAll(): Promise<void> {
    await this.#cluster.moveAll(this.names.map((name) => this.#nextHost(name)));
    this.#addressVersion += 1;
  }

  /** Stops all nodes with SIGTERM. Each must exit with code 0. */
  async stopAll(): Promise<void> {
    await Promise.all(
      this.names.map(async (name) => {
        this.allowExit(name);
        const timeout = setTimeout(() => void this.#cluster.kill(name), NODE_STOP_MS_MAX);
        const { code, signal } = await this.#cluster.terminate(name);
        clearTimeout(timeout);
        if (code === 0) return;
        const how = `${name} exited with ${signal ?? code}:\n${this.#cluster.output(name)}`;
        throw new Violation("SIGTERM shuts a node down cleanly", how);
      }),
    );
  }

  /** Kills all running nodes and prevents further starts. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#cluster.killRunning();
  }

  #nextHost(name: string): string {
    const addressVersion = (this.#addressVersions.get(name) ?? 0) + 1;
    this.#addressVersions.set(name, addressVersion);
    return this.#host(name, addressVersion);
  }
}
