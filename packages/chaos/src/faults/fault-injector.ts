import { setTimeout as sleep } from "node:timers/promises";
import type { FaultRecord } from "@sherd/sim/evidence";
import { DISK_RESERVE_BYTES } from "sherd/core/base";
import type { Environment, Namespaces, SmallDisk } from "../environment/index.ts";
import { causesOf } from "./causes.ts";
import type { NodeSupervisor } from "./node-supervisor.ts";
import { describeFault, type Fault, type Round } from "./schedule.ts";

/** Free space below the node's reserve. At this level the node rejects writes that add data. */
const NEARLY_FULL_BYTES: number = DISK_RESERVE_BYTES / 2;

/** How long a node may take to exit after a write has failed on a full disk. */
const EXIT_WAIT_MS = 3_000;

export interface InjectedFault {
  readonly fault: Fault;
  readonly fromMs: number;
  /** When the fault ended: the node was ready again, or the link was restored. */
  untilMs: number;
}

/** Injects faults, heals them, and adds them to a record. */
export class FaultInjector {
  readonly #nodes: NodeSupervisor;
  readonly #environment: Environment;
  readonly #record: FaultRecord;
  readonly #nowMs: () => number;
  readonly #print: (line: string) => void;
  readonly injected: InjectedFault[] = [];

  constructor(
    nodes: NodeSupervisor,
    environment: Environment,
    record: FaultRecord,
    nowMs: () => number,
    print: (line: string) => void,
  ) {
    this.#nodes = nodes;
    this.#environment = environment;
    this.#record = record;
    this.#nowMs = nowMs;
    this.#print = print;
  }

  /** Runs one round, and resolves when all of its faults are healed. `stop` heals them early and skips the rest. */
  async run(round: Round, stop: AbortSignal): Promise<void> {
    await pause(round.pauseMs, stop);
    const results = await Promise.allSettled(round.faults.map((fault) => this.#run(fault, stop)));
    for (const result of results) if (result.status === "rejected") throw result.reason;
  }

  async #run(fault: Fault, stop: AbortSignal): Promise<void> {
    await pause(fault.afterMs, stop);
    if (stop.aborted) return;
    const injected: InjectedFault = { fault, fromMs: this.#nowMs(), untilMs: Number.POSITIVE_INFINITY };
    this.injected.push(injected);
    this.#print(describeFault(fault));
    const causes = causesOf(fault, this.#nodes.names);
    for (const cause of causes) this.#record.add(...cause, injected.fromMs);
    try {
      await this.#inject(fault, () => pause(fault.forMs, stop));
    } finally {
      injected.untilMs = this.#nowMs();
      for (const cause of causes) this.#record.end(...cause, injected.untilMs);
    }
  }

  async #inject(fault: Fault, hold: () => Promise<void>): Promise<void> {
    switch (fault.kind) {
      case "kill":
      case "addresses":
        await this.#nodes.kill(fault.node);
        if (fault.kind === "addresses") await this.#nodes.move(fault.node);
        await hold();
        return this.#nodes.start(fault.node);
      case "pause":
        this.#nodes.signal(fault.node, "SIGSTOP");
        await hold();
        return this.#nodes.signal(fault.node, "SIGCONT");
      case "restart-all":
        await Promise.all(this.#nodes.names.map((name) => this.#nodes.kill(name)));
        if (fault.moves) await this.#nodes.moveAll();
        await hold();
        return this.#nodes.startAll();
      case "disk":
        return this.#fill(this.#environment.disk as SmallDisk, fault.node, fault.completely, hold);
      default:
        return this.#partition(this.#environment.network as Namespaces, fault, hold);
    }
  }

  async #fill(disk: SmallDisk, node: string, completely: boolean, hold: () => Promise<void>): Promise<void> {
    // A node exits if it cannot write its log or store. In production a supervisor would restart it, as this method
    // does.
    this.#nodes.allowExit(node);
    try {
      await disk.fill(completely ? 0 : NEARLY_FULL_BYTES);
      await hold();
    } finally {
      disk.free();
    }
    if (await this.#nodes.hasExited(node, EXIT_WAIT_MS, "SHERD_DISK_FULL"))
      this.#print(`${node} exited because its disk was full`);
    await this.#nodes.start(node);
  }

  async #partition(
    network: Namespaces,
    fault: Extract<Fault, { kind: "unplug" | "cut-off" | "one-way" | "slow" }>,
    hold: () => Promise<void>,
  ): Promise<void> {
    const { node } = fault;
    const others = this.#nodes.names.filter((name) => name !== node);
    switch (fault.kind) {
      case "unplug":
        await network.unplug(node);
        await hold();
        return network.plug(node);
      case "cut-off":
        for (const other of others) await Promise.all([network.cut(node, other), network.cut(other, node)]);
        await hold();
        for (const other of others) await Promise.all([network.join(node, other), network.join(other, node)]);
        return;
      case "one-way":
        await network.cut(node, fault.to);
        await hold();
        return network.join(node, fault.to);
      case "slow":
        await network.slowDown(node, fault.delayMs, fault.lossPercent);
        await hold();
        return network.speedUp(node);
    }
  }
}

/** Sleeps for `ms`, and returns early without an error when `stop` is aborted. */
async function pause(ms: number, stop: AbortSignal): Promise<void> {
  await sleep(ms, undefined, { signal: stop }).catch((error: unknown) => {
    if (!stop.aborted) throw error;
  });
}
