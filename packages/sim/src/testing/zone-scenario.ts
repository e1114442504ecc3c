import { encodeCommand, RespError, RespReplyParser, type RespValue } from "@sherd/client/protocol";
import type { TrafficLimits } from "sherd/core/replication/leadership";
import { patched } from "../bugs/cross-shard-bugs.ts";
import type { Setup } from "../harness.ts";
import { reliableNetwork } from "../network/index.ts";
import type { Sabotage } from "../node/index.ts";
import { NO_CHECKS } from "../node/watcher.ts";
import { Random } from "../world/index.ts";
import { Scenario } from "./scenario.ts";

export type Command = [string, ...string[]];
/** A client's program. It yields a pipeline and gets the last reply, or yields the milliseconds of a pause. */
export type Steps = Generator<Command[] | number, void, RespValue>;
export type Send = (commands: Command[], onLastReply: (reply: RespValue) => void) => void;

const MIB = 1024 * 1024;
const ONE_WAY_MS = [0.475, 0.525] as const;
const SYNC_MS = [0.95, 1.05] as const;

/** The shares are those of production. The windows are shorter, so that leaders move after fewer requests. */
export const SHORT_WINDOWS: TrafficLimits = {
  windowMs: 90,
  attractingRequests: 4,
  attractingShare: 0.8,
  attractingWindows: 2,
  keepingRequests: 1,
  keepingShare: 0.5,
  keepingWindows: 3,
  attractingCrossShardRequests: 2,
};

/** Only links and disks vary. Other delays are as short as possible, and all clocks run at the same rate. */
export const ZONE_TIMING: Sabotage = patched(Random, ({ between }) => ({
  chance: (probability) => probability > 0.5,
  between(low, high) {
    if (low === ONE_WAY_MS[0] || low === SYNC_MS[0]) return between.call(this, low, high);
    return low >= 0 && high < ONE_WAY_MS[0] ? low : (low + high) / 2;
  },
}));

/** A round trip between nodes and a sync each take 1 ms. `ZONE_TIMING` removes the other delays. */
export const ZONE_SETUP: Setup = {
  watch: () => ({ ...NO_CHECKS }),
  diskWriteMs: SYNC_MS,
  engineMs: [0.02, 0.02],
  network: reliableNetwork(...ONE_WAY_MS),
};

const nothing = (): void => {};

/**
 * Three nodes in three zones. A round trip between zones and a sync each take 1 ms, and a client reaches its zone's node
 * at once. The caller must install `ZONE_TIMING` first.
 */
export class ZoneScenario extends Scenario {
  constructor(shards: number) {
    const limits = { store: { cacheBytesMax: 64 * MIB }, traffic: SHORT_WINDOWS };
    super(1n, { ...ZONE_SETUP, log: { segmentBytes: 8 * MIB }, sizes: limits, shards });
    const { hosts } = this.cluster;
    const offsetMs = Math.max(...hosts.map(({ clocks }) => clocks.wallOffsetMs));
    for (const { clocks } of hosts) clocks.wallOffsetMs = offsetMs;
    // A node gets a leadership only after it has been up for a while.
    this.runFor(6_000);
  }

  get coordinatorZone(): number {
    return this.cluster.hosts.findIndex(({ node }) => node!.replicaOf(node!.map.coordinator!)!.leads);
  }

  /** For each shard, the zone of its leader. */
  get leaderZones(): number[] {
    const { hosts } = this.cluster;
    const { shards, coordinator } = hosts[0]!.node!.map;
    return shards
      .filter(({ group }) => group !== coordinator)
      .map(({ group }) => hosts.findIndex(({ node }) => node!.replicaOf(group)!.leads));
  }

  /** The sum of all groups' terms, which grows with every change of a leader. */
  get elections(): number {
    return [...this.cluster.hosts[0]!.node!.replicas()].reduce((sum, { term }) => sum + term, 0);
  }

  /** An error reply on the connection ends the test. */
  connect(zone: number): Send {
    const { world, cluster } = this;
    const { process, connections } = cluster.hosts[zone % cluster.hosts.length]!;
    const parser = new RespReplyParser();
    const waiting: ((reply: RespValue) => void)[] = [];
    const receive = (reply: RespValue): void => {
      for (const part of Array.isArray(reply) ? reply : [reply])
        if (part instanceof RespError) throw new Error(part.message);
      waiting.shift()!(reply);
    };
    const write = (bytes: Uint8Array): boolean => {
      const replies = [...parser.push(new Uint8Array(bytes))];
      world.after(0, () => {
        for (const reply of replies) receive(reply);
      });
      return true;
    };
    const socket = { remoteAddress: "client:1", localAddress: "node:1", pendingBytes: 0, write };
    const served = connections!.open(
      { ...socket, pause: nothing, resume: nothing, close: nothing, destroy: nothing },
      false,
    );
    return (commands, onLastReply) => {
      waiting.push(...commands.slice(1).map(() => nothing), onLastReply);
      const bytes = new Uint8Array(Buffer.concat(commands.map((command) => encodeCommand(command))));
      world.after(0, () => process!.run(() => served!.onData(bytes)));
    };
  }

  start(send: Send, steps: Steps): void {
    const resume = (reply: RespValue = null): void => {
      const next = steps.next(reply);
      if (next.done === true) return;
      if (typeof next.value === "number") this.world.after(next.value, () => resume());
      else send(next.value, resume);
    };
    resume();
  }
}
