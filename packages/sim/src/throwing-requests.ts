/**
 * Runs in which planted mistakes make reads, argument checks and requests on the coordinator throw, while other requests
 * move money between accounts and nodes crash. The faulty requests must get an error and have no effect.
 */

import { latin1Bytes } from "sherd/core/base";
import { type CommandSpec, commandByName, type Reply } from "sherd/core/execution/commands";
import { Failure, type Request, show, showReply } from "./checkers/model/index.ts";
import { Harness } from "./harness.ts";
import { reliableNetwork } from "./network/index.ts";
import { PlantedException } from "./node/index.ts";
import type { DriverOptions } from "./run-options.ts";
import { type Outcome, Requester } from "./workload/index.ts";
import { type Random, Violation, type World } from "./world/index.ts";

export const THROWING_REQUESTS = "throwing-requests";

/** Each account is in a shard of its own. */
const ACCOUNTS = ["a", "b", "c"];
const CLIENTS = 4;
const CRASHES = 2;
const PIPELINE_REQUESTS = 5;
const PHASE_MS = 2_500;
const WAIT_MS = 30_000;
const AUDIT: Request = ACCOUNTS.map((account) => ["get", account]);

function fail(): never {
  throw new PlantedException("planted mistake");
}

/** An exception in a logged read stops its shard, as it does in a write (`logged-reads.slow.test.ts`). */
const NEVER_LOGGED = { describesReplica: true } as const;

const MISTAKES: Readonly<Record<string, Partial<CommandSpec>>> = {
  getrange: { check: fail },
  sintercard: { keysIn: fail },
  setrange: { cost: { growth: fail } },
  // The reply throws when it is used.
  expiretime: { ...NEVER_LOGGED, run: () => Object.defineProperty({ type: "bulk" }, "bytes", { get: fail }) as Reply },
  bitcount: {
    ...NEVER_LOGGED,
    run(context, slot, [key]) {
      const row = context.get(slot, key as Uint8Array);
      // On the coordinator, the cached row is left half changed.
      if (context.databases !== undefined) row?.payload.fill("7".charCodeAt(0));
      return fail();
    },
  },
};

/** Returns the number of operations. */
export function playThrowingRequests(world: World, options: DriverOptions): number {
  const originals = Object.entries({ ...MISTAKES, eval_ro: NEVER_LOGGED }).map(([name, mistake]) => {
    const spec = commandByName(latin1Bytes(name)) as CommandSpec;
    const original = { ...spec };
    Object.assign(spec, mistake);
    return [spec, original] as const;
  });
  try {
    return new ThrowingRun(world, options).play();
  } finally {
    for (const [spec, original] of originals) Object.assign(spec, original);
  }
}

const requestOf = (text: string): Request => text.split("; ").map((command) => command.split(" "));
const isFaulty = (request: Request): boolean => request.some((command) => command.some((word) => word in MISTAKES));

function drawRequest(random: Random): Request {
  const from = random.pick(ACCOUNTS);
  const to = random.pick(ACCOUNTS.filter((account) => account !== from));
  if (random.chance(0.25)) return AUDIT;
  const script = "return(redis.pcall(ARGV[1],KEYS[1]))";
  const correct = [`decrby ${from} 5; incrby ${to} 5`, `eval_ro ${script} 1 ${from} get`];
  const faulty = [
    `bitcount ${from}`,
    `expiretime ${from}`,
    `get ${from}; bitcount ${from}`,
    `eval_ro ${script} 1 ${from} bitcount`,
    `decrby ${from} 5; bitcount ${to}`,
    `decrby ${from} 5; eval ${script} 1 ${to} bitcount`,
    `getrange ${from} 0 1`,
    `sintercard 1 ${from}`,
    `setrange ${from} 0 1`,
  ];
  return requestOf(random.pick(random.chance(0.5) ? correct : faulty));
}

function check(request: Request, outcome: Outcome): void {
  if (typeof outcome === "string") return;
  const { reply } = outcome;
  const detail = `${show(request)}: ${showReply(reply)}`;
  if (isFaulty(request)) {
    if (!(reply instanceof Failure && reply.message.includes("SHERD_INTERNAL_ERROR")))
      throw new Violation("a request that throws gets an error", detail);
  } else if ([reply].flat().some((one) => one instanceof Failure))
    throw new Violation("an exception fails no other request", detail);
  else if (request === AUDIT && (reply as string[]).reduce((sum, one) => sum + Number(one), 0) !== 0)
    throw new Violation("a request that throws has no effect", detail);
}

class ThrowingRun extends Harness {
  #operations = 0;
  #audits = 0;

  constructor(world: World, { engine, sabotage }: DriverOptions) {
    super(world, {
      shards: ACCOUNTS.length,
      network: reliableNetwork(0.1, 3),
      diskWriteMs: [0.1, 5],
      engine,
      sabotage,
    });
  }

  play(): number {
    const world = this.world;
    const random = world.random.stream(THROWING_REQUESTS);
    this.cluster.start();
    world.run(2 * PHASE_MS);
    for (let client = 0; client < CLIENTS; client += 1) this.#startClient(random.stream(`client ${client}`));
    for (let crashes = 0; crashes < CRASHES; crashes += 1) {
      this.#runPhase(random);
      const host = random.pick(this.hosts);
      host.process?.crash("power");
      this.#runPhase(random);
      host.start();
    }
    this.#runPhase(random);
    return this.#operations;
  }

  #runPhase(random: Random): void {
    this.runFor(random.between(0, PHASE_MS));
    const before = this.#audits;
    this.waitUntil("an audit", () => this.#audits > before, { invariant: "the coordinator goes on", msMax: WAIT_MS });
  }

  #startClient(random: Random): void {
    const requester = new Requester({ world: this.world, hosts: this.hosts, isLimited: false }, random, 0);
    const send = (): void => {
      const requests = Array.from({ length: PIPELINE_REQUESTS }, () => drawRequest(random));
      requester.send(requests, (outcomes) => {
        for (const [at, outcome] of outcomes.entries()) {
          check(requests[at] as Request, outcome);
          this.#operations += 1;
          if (requests[at] === AUDIT && typeof outcome !== "string") this.#audits += 1;
        }
        this.world.after(random.between(0, 200), send);
      });
    };
    send();
  }
}
