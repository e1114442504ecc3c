import type { TestCluster } from "./cluster.ts";

/** The pause between the restart of one leader and the kill of the next. */
const PAUSE_MS = 3_000;

/**
 * Repeatedly kills the leader of the meta group with SIGKILL. Each killed node is restarted, and is ready before the
 * next kill.
 */
export class MetaLeaderKiller {
  /** The names of the killed nodes, in order. */
  readonly killed: string[] = [];
  readonly #cluster: TestCluster;
  readonly #running: Promise<void>;
  #stopped = false;

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
    this.#running = this.#run();
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#stopped) {
      await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
      const name = await this.#leader();
      if (name === undefined || !this.#cluster.isRunning(name)) continue;
      await this.#cluster.kill(name);
      this.killed.push(name);
      const { ready, exited: ended } = this.#cluster.spawn(name);
      // A node that was removed from the cluster in the meantime exits instead of becoming ready.
      await Promise.race([ready, ended]).catch(() => {});
    }
  }

  async #leader(): Promise<string | undefined> {
    // The query fails if its node exits just after being selected. The next round then tries again.
    const status = await this.#cluster.status().catch(() => undefined);
    return status?.groups.find(({ slots }) => slots.length === 0)?.leader;
  }
}
