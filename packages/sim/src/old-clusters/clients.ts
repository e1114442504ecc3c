import { isDeepStrictEqual } from "node:util";
import { concatBytes, type GroupId } from "sherd/core/base";
import { type Argv, Failure, type Seen, showReply } from "../checkers/model/index.ts";
import type { Harness } from "../harness.ts";
import type { SimHost } from "../node/index.ts";
import { shardOf } from "../plan.ts";
import { ClientConnection } from "../workload/connection.ts";
import { slotOf } from "../workload/index.ts";
import { encode, seenOf } from "../workload/requester.ts";
import { type Random, Violation } from "../world/index.ts";
import { contentsOf } from "./contents.ts";
import type { Acknowledged } from "./recording.ts";

const KEEPS_WRITES = "a migration keeps all acknowledged writes";
const WITHOUT_EFFECT: ReadonlySet<string> = new Set(["LOADING", "CLUSTERDOWN", "TRYAGAIN", "EXECABORT"]);
const PAUSE_MS = [2, 60] as const;
const PATIENCE_MS = 30_000;

/** Keys that every write increments together. Their value is at least `least` and at most `most`. */
interface Counter {
  readonly keys: readonly string[];
  least: number;
  most: number;
}

/** Returns one command for a single key, and otherwise a transaction. */
function atomically(name: string, keys: readonly string[]): Argv[] {
  const commands = keys.map((key) => [name, key]);
  return keys.length === 1 ? commands : [["multi"], ...commands, ["exec"]];
}

/** Reads and increments the counters of the recorded clients through every node, from the first start on. */
export class Clients {
  operations = 0;
  inFlight = 0;
  isStopped = false;
  readonly #run: Harness;
  readonly #random: Random;
  readonly #contents: Acknowledged["contents"];
  readonly #counters: readonly Counter[];
  readonly #mayServe: (group: GroupId) => boolean;

  constructor(run: Harness, { contents, writers }: Acknowledged, mayServe: (group: GroupId) => boolean) {
    this.#run = run;
    this.#random = run.world.random.stream("clients");
    this.#contents = contents;
    this.#counters = writers.map(({ keys, acknowledged }) => ({ keys, least: acknowledged, most: acknowledged + 1 }));
    this.#mayServe = mayServe;
  }

  /** A request does not wait for the previous one, because a node holds requests while it starts. */
  start(): void {
    if (this.isStopped) return;
    this.#request(this.#random.pick(this.#run.cluster.hosts));
    this.#run.world.after(this.#random.between(...PAUSE_MS), () => this.start());
  }

  #request(host: SimHost): void {
    if (host.connections === undefined) return;
    const { plan } = this.#run.cluster;
    const at = this.#random.below(this.#counters.length);
    const counter = this.#counters[at] as Counter;
    // Half of the counters get no further write, which could hide a lost one.
    const kind = this.#random.pick(["get", "readonly", "dbsize", at % 8 < 4 ? "incr" : "get"]);
    const { keys, least } = counter;
    if (kind === "incr") counter.most += 1;
    const commands =
      kind === "dbsize"
        ? [[kind]]
        : kind === "readonly"
          ? [[kind], ["get", keys[0] as string]]
          : atomically(kind, keys);
    const used = kind === "readonly" ? keys.slice(0, 1) : keys;
    const groups =
      kind === "dbsize" ? plan.shards.map(({ group }) => group) : used.map((key) => shardOf(plan, slotOf(key)));
    this.#send(host, commands, (replies) => {
      const reply = replies?.at(-1);
      if (reply === undefined) return;
      const what = `${host.name} has answered ${commands.join("; ")} with ${showReply(replies as Seen)}`;
      this.#run.world.coverage.count(`old cluster: reply ${reply instanceof Failure ? reply.kind : "with data"}`);
      if (reply instanceof Failure && WITHOUT_EFFECT.has(reply.kind)) {
        if (kind === "incr") counter.most -= 1;
        return;
      }
      if (!groups.every(this.#mayServe)) throw new Violation("a group of an old level serves no client", what);
      if (reply instanceof Failure) {
        if (reply.kind !== "INDETERMINATE") throw new Violation("only expected errors are returned", what);
      } else if (kind === "get" || kind === "incr")
        this.#observe(counter, kind === "incr" ? least + 1 : least, [reply].flat() as Seen[], what);
    });
  }

  #observe(counter: Counter, least: number, values: readonly unknown[], what: string): void {
    const value = Number(values[0]);
    if (values.some((other) => other !== values[0])) throw new Violation("a cross-shard transaction is atomic", what);
    if (!(value >= least && value <= counter.most))
      throw new Violation(KEEPS_WRITES, `${what}, instead of ${least} to ${counter.most}`);
    counter.least = Math.max(counter.least, value);
  }

  /** Sends a pipeline on a new connection. Calls `done` without replies if the connection ends first. */
  #send(host: SimHost, commands: readonly Argv[], done: (replies?: readonly Seen[]) => void): void {
    const { world } = this.#run;
    const replies: Seen[] = [];
    let isOver = false;
    const end = (result?: readonly Seen[]): void => {
      if (isOver) return;
      isOver = true;
      this.inFlight -= 1;
      connection?.close();
      done(result);
    };
    const connection = ClientConnection.open(world, this.#random, host, false, {
      onReply: (reply) => replies.push(seenOf(reply)) === commands.length && end(replies),
      onBroken: () => end(),
    });
    this.operations += 1;
    this.inFlight += 1;
    if (connection === undefined) end();
    connection?.send(concatBytes(commands.map(encode)));
  }

  /** Repeats the reads until none fails. */
  #ask(host: SimHost, database: number, commands: readonly Argv[]): readonly Seen[] {
    let [replies, isPending]: [readonly Seen[] | undefined, boolean] = [undefined, false];
    const poll = (): boolean => {
      if (replies?.some((reply) => reply instanceof Failure) === false) return true;
      if (isPending) return false;
      isPending = true;
      this.#send(host, [["select", `${database}`], ...commands], (received) => {
        [replies, isPending] = [received, false];
      });
      return false;
    };
    const describe = (): string | undefined => replies?.find((reply) => reply instanceof Failure)?.error;
    this.#run.waitUntil(`reads at ${host.name}`, poll, { msMax: PATIENCE_MS, pollMs: 20, describe });
    return (replies ?? []).slice(1);
  }

  /** Reads all keys through the host, and compares them with what the old release and this one have acknowledged. */
  checkContents(host: SimHost): void {
    const databases = new Set(Object.keys(this.#contents).map((name) => Number.parseInt(name, 10)));
    const found = new Map([...databases].flatMap((at) => contentsOf((...read) => this.#ask(host, ...read), at)));
    for (const counter of this.#counters) {
      const values = counter.keys.map((key) => (found.get(`0 ${key}`) as { value: string } | undefined)?.value ?? 0);
      this.#observe(counter, counter.least, values, `${counter.keys.join(" and ")} end at ${values.join(" and ")}`);
      for (const key of counter.keys) found.delete(`0 ${key}`);
    }
    for (const name of new Set([...found.keys(), ...Object.keys(this.#contents)])) {
      if (isDeepStrictEqual(found.get(name), this.#contents[name])) continue;
      const [is, was] = [found.get(name), this.#contents[name]].map((one) => JSON.stringify(one)?.slice(0, 300));
      throw new Violation(KEEPS_WRITES, `${host.name} has ${is} for "${name}", instead of ${was}`);
    }
  }
}
