/**
 * Runs in which copies of nodes start at other addresses, beside their originals. Each copy must stop, no original may
 * stop, and the originals must keep all acknowledged writes.
 */

import { groupId } from "sherd/core/base";
import { Harness, namedSituation, situationOf } from "./harness.ts";
import type { SimHost } from "./node/index.ts";
import type { DriverOptions } from "./run-options.ts";
import { type Random, Violation, type World } from "./world/index.ts";

export const COPIES = "copies";

const PATIENCE = { msMax: 20_000, pollMs: 20 };
const NODES = 3;
const SETUP = [["select", "0"]];
const IS_REFUSED = "a copy beside its original is refused";

interface Situation {
  readonly what: string;
  readonly play: (run: CopiesRun) => void;
}

/** A seed selects one of these. */
export const COPIES_SITUATIONS: readonly Situation[] = [
  { what: "one running node is copied", play: (run) => run.copyRunning(1) },
  { what: "all running nodes are copied", play: (run) => run.copyRunning(NODES) },
  { what: "all stopped nodes are copied", play: (run) => run.copyStopped() },
  { what: "the original is down when its copy starts", play: (run) => run.copyBeforeRestart() },
];

/** Returns the number of operations. */
export function playCopies(world: World, options: DriverOptions): number {
  const situation = namedSituation(options, COPIES_SITUATIONS, ({ what }) => what);
  const run = new CopiesRun(world, options);
  (situation ?? situationOf(world, COPIES_SITUATIONS)).play(run);
  return run.finish();
}

const addressOf = ({ info: { addresses } }: SimHost): string => `${addresses.host}:${addresses.peerPort}`;

class CopiesRun extends Harness {
  readonly #random: Random = this.world.random.stream(COPIES);
  readonly #keys: string[] = [];

  constructor(world: World, { engine, sabotage }: DriverOptions) {
    super(world, { nodes: NODES, spares: NODES, engine, sabotage }, PATIENCE);
    this.cluster.start();
    this.runFor(3_000);
    this.#write();
  }

  copyRunning(count: number): void {
    const first = this.#random.below(NODES);
    const copies = this.#copy([...this.hosts, ...this.hosts].slice(first, first + count));
    this.#write();
    this.#expectRefused(copies);
  }

  copyStopped(): void {
    for (const host of this.hosts) host.process?.crash("process");
    const copies = this.#copy(this.hosts);
    this.cluster.start();
    this.#settle();
    this.#expectRefused(copies);
  }

  /** No process can answer for the node, so only the ids of its starts reveal the copy. */
  copyBeforeRestart(): void {
    const original = this.#random.pick(this.hosts);
    const copies = this.#copy([original]);
    original.process?.crash("power");
    original.start();
    this.#settle();
    original.process?.crash("process");
    this.#write();
    this.#expectRefused(copies);
    original.start();
  }

  /** The originals restart one by one, some at a new address, and must still be accepted. */
  finish(): number {
    for (const host of this.hosts) {
      this.#settle();
      host.process?.crash(this.#random.pick(["power", "process"] as const));
      if (this.#random.chance(0.5)) host.moveTo(`${host.name}-moved`);
      host.start();
    }
    this.#settle();
    const found = this.repeatUntilDone(COPIES, SETUP, [["EXISTS", ...this.#keys]]);
    if (Number(found) !== this.#keys.length)
      throw new Violation("acknowledged writes survive a copy", `${String(found)} of ${this.#keys.length} keys exist`);
    this.checkReplicas();
    return this.#keys.length;
  }

  #copy(originals: readonly SimHost[]): SimHost[] {
    const copies = this.cluster.spares.slice(0, originals.length);
    for (const [at, copy] of copies.entries()) {
      copy.becomeCopyOf(originals[at] as SimHost);
      copy.seeds = copies.map(addressOf);
    }
    return copies;
  }

  /** The operator tries twice. */
  #expectRefused(copies: readonly SimHost[]): void {
    for (let attempt = 0; attempt < 2; attempt += 1) {
      for (const copy of copies) {
        copy.start();
        this.runFor(this.#random.between(0, 20));
      }
      this.waitUntil(IS_REFUSED, () => copies.every(({ refusal }) => refusal?.code === "SHERD_DATA_COPIED"));
      this.#write();
    }
  }

  #settle(): void {
    const isConnected = ({ node }: SimHost): boolean =>
      node?.status().peers.filter(({ up }) => up).length === NODES - 1;
    this.waitUntil("the originals are connected", () => this.hosts.every(isConnected));
    this.leaderOf(groupId(1));
    this.#write();
  }

  #write(): void {
    const key = `key${this.#keys.length}`;
    this.repeatUntilDone(`${COPIES} ${key}`, SETUP, [["SET", key, "1"]]);
    this.#keys.push(key);
  }
}
