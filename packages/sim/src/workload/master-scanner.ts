import { encodeCommand } from "@sherd/client/protocol";
import { isInRange, latin1, latin1Bytes, type SlotRange } from "sherd/core/base";
import { type Reply, slotOfKey } from "sherd/core/execution/commands";
import type { SimHost } from "../node/index.ts";
import { type Random, Violation, type World } from "../world/index.ts";
import { ClientConnection } from "./connection.ts";
import type { Recorder } from "./recorder.ts";

const THINK_MS = [10, 200] as const;
const COUNTS = ["3", "20", "500", "500"] as const;
/** The probabilities that a step asks for a topology, and that it abandons a scan after a failed call. */
const TOPOLOGY_PROBABILITY = 0.3;
const ABANDON_PROBABILITY = 0.3;
/** The client remembers this many masters from topologies of different ages. */
const MASTERS_MAX = 24;

/** What one topology says about one master. */
interface Master {
  readonly id: string;
  readonly ranges: readonly SlotRange[];
  /** The moment at which the client asked for the topology. */
  readonly began: number;
}

interface Walk {
  readonly master: Master;
  readonly keys: Set<string>;
  cursor: string;
}

const unexpected = (reply: Reply | undefined): never => {
  throw new Violation("replies match their commands", `CLUSTER SLOTS or SCAN: ${JSON.stringify(reply)}`);
};
const itemsOf = (reply: Reply | undefined): readonly Reply[] =>
  reply?.type === "array" ? reply.items : unexpected(reply);
const textOf = (reply: Reply | undefined): string => (reply?.type === "bulk" ? latin1(reply.bytes) : unexpected(reply));
const numberOf = (reply: Reply | undefined): number =>
  reply?.type === "integer" ? Number(reply.value) : unexpected(reply);

/** Returns the slots of each master in a reply to CLUSTER SLOTS, by node id. */
export function parseMasters(reply: Reply): Map<string, SlotRange[]> {
  const masters = new Map<string, SlotRange[]>();
  for (const [from, to, master] of itemsOf(reply).map(itemsOf)) {
    const id = textOf(itemsOf(master)[2]);
    masters.set(id, [...(masters.get(id) ?? []), { from: numberOf(from), to: numberOf(to) }]);
  }
  return masters;
}

export function parseScanReply(reply: Reply): { readonly cursor: string; readonly keys: readonly string[] } {
  const [cursor, keys] = itemsOf(reply);
  return { cursor: textOf(cursor), keys: itemsOf(keys).map(textOf) };
}

/**
 * A cluster client that asks random nodes for the topology, and later scans its masters on their cluster ports. Each
 * master must return the keys of the slots that the topology has given it. Every call uses a new connection.
 */
export class MasterScanner {
  readonly name: string;
  readonly #world: World;
  readonly #random: Random;
  readonly #hosts: readonly SimHost[];
  readonly #recorder: Recorder;
  readonly #masters: Master[] = [];
  #walk: Walk | undefined;
  #stopped = false;

  constructor(name: string, world: World, hosts: readonly SimHost[], recorder: Recorder) {
    this.name = name;
    this.#world = world;
    this.#random = world.random.stream(`master scanner ${name}`);
    this.#hosts = hosts;
    this.#recorder = recorder;
  }

  start(): void {
    this.#world.after(this.#random.between(...THINK_MS), () => {
      if (this.#stopped) return;
      if (this.#masters.length === 0 || this.#random.chance(TOPOLOGY_PROBABILITY)) return this.#askForTopology();
      this.#walk ??= { master: this.#random.pick(this.#masters), keys: new Set(), cursor: "0" };
      this.#scan(this.#walk);
    });
  }

  stop(): void {
    this.#stopped = true;
  }

  #askForTopology(): void {
    const began = this.#world.moment();
    this.#call(this.#random.pick(this.#hosts), ["cluster", "slots"], (reply) => {
      for (const [id, ranges] of parseMasters(reply)) {
        const at = this.#masters.length < MASTERS_MAX ? this.#masters.length : this.#random.below(MASTERS_MAX);
        this.#masters[at] = { id, ranges, began };
      }
    });
  }

  #scan(walk: Walk): void {
    const { id, ranges, began } = walk.master;
    const host = this.#hosts.find(({ info }) => info.id === id);
    this.#call(host, ["scan", walk.cursor, "count", this.#random.pick(COUNTS)], (reply) => {
      const { cursor, keys } = parseScanReply(reply);
      for (const key of keys) walk.keys.add(key);
      walk.cursor = cursor;
      if (cursor !== "0") return;
      this.#walk = undefined;
      const covers = (key: string): boolean => ranges.some((range) => isInRange(range, slotOfKey(latin1Bytes(key))));
      const client = `${this.name} at ${host?.name}`;
      this.#recorder.addSurvey({ client, began, ended: this.#world.moment(), seen: walk.keys, covers });
    });
  }

  /** Sends one command, calls `succeeded` unless it fails, and schedules the next step. */
  #call(host: SimHost | undefined, command: [string, ...string[]], succeeded: (reply: Reply) => void): void {
    const end = (reply?: Reply): void => {
      connection?.close();
      if (this.#stopped) return;
      if (reply !== undefined && reply.type !== "error") succeeded(reply);
      else if (this.#random.chance(ABANDON_PROBABILITY)) this.#walk = undefined;
      this.start();
    };
    const handler = { onReply: end, onBroken: end };
    const connection = host && ClientConnection.open(this.#world, this.#random, host, true, handler);
    if (connection === undefined) end();
    else connection.send(encodeCommand(command));
  }
}
