import { type Address, addressName, ClientError, parseClusterSlots, RespError, type SlotRange } from "@sherd/client";
import { SherdError } from "../../core/base/index.ts";
import { type Store, textOf } from "../data/index.ts";
import { type Scope, slotsMove } from "../replay/index.ts";
import { sentence } from "../target/types.ts";

/** One master of the source. */
export interface Master {
  readonly address: Address;
  /** Undefined for a single server. */
  readonly slots: Scope["slots"];
}

/** Describes a master's slots. The text stays the same when a replica takes over. */
export const layoutOf = ({ slots }: Pick<Master, "slots">): string =>
  slots === undefined ? "" : JSON.stringify(slots);

export const slotsOfLayout = (layout: string): Scope["slots"] =>
  layout === "" ? undefined : (JSON.parse(layout) as Scope["slots"]);

/** The masters in the order of their first slots. */
function mastersIn(ranges: readonly SlotRange[]): Master[] {
  const masters = new Map<string, { address: Address; slots: [number, number][] }>();
  for (const { from, to, leader } of ranges.toSorted((one, other) => one.from - other.from)) {
    const master = masters.get(addressName(leader)) ?? { address: leader, slots: [] };
    masters.set(addressName(leader), master);
    const last = master.slots.at(-1);
    if (last?.[1] === from - 1) last[1] = to;
    else master.slots.push([from, to]);
  }
  return [...masters.values()];
}

/** The masters of a Redis or a Redis Cluster, and where they are after a failover. */
export class Masters {
  list: readonly Master[];
  readonly store: Store;

  constructor(store: Store) {
    const { kind, slots } = store.topology;
    if (kind === "sherd")
      throw new SherdError("SHERD_FOLLOW_REFUSED", `${store.name} is a sherd, which has no replication stream.`);
    this.store = store;
    this.list = kind === "single" ? [{ address: store.address, slots: undefined }] : mastersIn(slots);
  }

  /** Asks the cluster again, and throws if slots have moved. If no node answers, the addresses stay. */
  async refresh(): Promise<void> {
    if (this.store.topology.kind === "single") return;
    for (const address of [this.store.address, ...this.list.map((master) => master.address)]) {
      const ranges = await this.#slotsAt(address);
      if (ranges === undefined) continue;
      const now = mastersIn(ranges);
      // The slots of a failed master may be missing from the reply.
      const found = this.list.map((master) => now.find((other) => layoutOf(other) === layoutOf(master)));
      if (now.some((master) => !found.includes(master))) throw slotsMove();
      this.list = this.list.map((master, at) => found[at] ?? master);
      return;
    }
  }

  async #slotsAt(address: Address): Promise<readonly SlotRange[] | undefined> {
    try {
      const reply = await this.store.withConnection(address, (connection) => connection.call(["CLUSTER", "SLOTS"]));
      const ranges = parseClusterSlots(reply, address.host);
      return typeof ranges === "string" ? undefined : ranges;
    } catch (error) {
      if (error instanceof ClientError) return undefined;
      throw error;
    }
  }

  /** A number from INFO replication of one master. */
  async replicationFigure(index: number, name: "master_repl_offset" | "repl_backlog_size"): Promise<number> {
    const ask = () =>
      this.store.withConnection((this.list[index] as Master).address, (connection) =>
        connection.call(["INFO", "replication"]),
      );
    const reply = await this.store.retry(ask);
    const figure = new RegExp(`^${name}:(\\d+)`, "m").exec(textOf(reply))?.[1];
    if (figure !== undefined) return Number(figure);
    const reason = reply instanceof RespError ? reply.message : `it has no ${name}`;
    throw new SherdError("SHERD_FOLLOW_REFUSED", `INFO replication at ${this.store.name}: ${sentence(reason)}`);
  }
}
