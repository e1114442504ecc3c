import { keySlot } from "@sherd/client/protocol";
import { type GroupId, latin1Bytes, slot } from "sherd/core/base";
import type { ProxyOptions } from "sherd/core/proxy";
import type { ClusterSettings } from "sherd/core/replication/cluster";
import { afterAll, expect, onTestFinished } from "vitest";
import type { SimHost } from "../node/index.ts";
import { type Line, ProxiedSite, ProxyScenario, type TestClient, type Wire } from "./proxy-scenario.ts";

/** With three shards, each has one of these hash tags. */
export const TAGS: readonly string[] = ["{a}", "{b}", "{c}"];
/** A proxy with fewer clients uses no lane to its own node if that leads the only shard. */
const IDLE_CLIENTS = 3;
/** The proxy first probes a leader, then opens a lane, and then uses that. */
const OPENING_TRIES_MAX = 5;

export const times = <T>(count: number, make: (at: number) => readonly T[]): T[] =>
  Array.from({ length: count }, (_, at) => make(at)).flat();

/** Whether each shard has its leader on another node. */
export function isBalanced({ hosts }: ProxiedSite): boolean {
  const shards = hosts[0]?.node?.map.shards ?? [];
  return hosts.filter(({ node }) => shards.some(({ group }) => node?.replicaOf(group)?.leads)).length === shards.length;
}

/** The first leaders are random, and would move in the middle of a test. */
export function balancedSite(shards: number, settings: Partial<ClusterSettings> = {}): ProxiedSite {
  const site = new ProxiedSite(shards, settings);
  site.waitUntil("balanced leaders", () => isBalanced(site), { pollMs: 100 });
  return site;
}

/** Returns a function that gives the tests of a file one cluster, without keys. They must leave its nodes and settings as they were. */
export function sharedSite(shards: number, settings: Partial<ClusterSettings> = {}): () => ProxiedSite {
  let site: ProxiedSite | undefined;
  afterAll(() => {
    site = undefined;
  });
  return () => {
    site ??= balancedSite(shards, settings);
    const admin = site.direct();
    expect(admin.ask("FLUSHALL")).toEqual(["OK"]);
    admin.events?.onClose();
    return site;
  };
}

/** Sets `maxclients` on one node only, so that it accepts this many more connections until the test ends. */
export function leaveRoom({ connections }: SimHost, room: number): void {
  const { settings, size } = connections as NonNullable<SimHost["connections"]>;
  const { clientsMax } = settings;
  settings.clientsMax = size + room;
  onTestFinished(() => {
    settings.clientsMax = clientsMax;
  });
}

/** A proxy that lasts for one test, which can see what travels on its lanes. */
export class LaneScenario extends ProxyScenario {
  constructor(site: ProxiedSite, options: Partial<ProxyOptions> = {}) {
    super(site, options);
    for (let count = 0; count < IDLE_CLIENTS; count += 1) this.connect();
    onTestFinished(() => this.close());
  }

  get lanes(): Wire[] {
    return this.site.wires.filter(({ isLane, isClosed }) => isLane && !isClosed);
  }

  leaderOf(key: string): SimHost {
    return this.site.scenario.leaderOf(this.node.node?.shardOf(slot(keySlot(latin1Bytes(key)))) as GroupId);
  }

  /** Connects a client whose small reads and writes are shown to use lanes to all shards. */
  routed(...setup: Line[]): TestClient {
    const client = this.connect();
    for (const reply of client.ask(...setup)) expect(reply).not.toMatch(/^-/);
    for (const tag of TAGS) for (const line of [`GET ${tag}warm`, `SET ${tag}warm 1`]) this.openLanes(client, line);
    return client;
  }

  /** Repeats the pipeline until all of it has used lanes. */
  openLanes(client: TestClient, ...lines: Line[]): void {
    const { counts } = this.proxy;
    const { laneFallbacks } = counts;
    for (let tries = 1; this.trace(client, ...lines).onLanes < lines.length; tries += 1) {
      // On a shared site, a leader may just have followed the traffic of an earlier test. The proxy then begins again.
      const triesMax = OPENING_TRIES_MAX * (counts.laneFallbacks > laneFallbacks ? 2 : 1);
      expect(tries, `tries until ${lines[0]?.toString()} uses a lane`).toBeLessThan(triesMax);
      this.runFor(tries * tries * 5);
    }
  }

  /** Runs a pipeline. It also returns how many replies came on lanes, and how many requests went home from one. */
  trace(client: TestClient, ...lines: Line[]): { replies: string[]; onLanes: number; fallbacks: number } {
    const { counts } = this.proxy;
    const { laneCommands, laneFallbacks } = counts;
    const replies = client.ask(...lines);
    return { replies, onLanes: counts.laneCommands - laneCommands, fallbacks: counts.laneFallbacks - laneFallbacks };
  }

  /** Returns the client's own connection. */
  homeOf(client: TestClient): Wire {
    const mark = `home@${this.site.world.nowMs}`;
    client.ask(`PING ${mark}`);
    return this.wireWith(mark);
  }

  /** Returns the newest connection on which the proxy has written this text. */
  wireWith(text: string): Wire {
    return this.site.wires.findLast(({ sent }) => sent.includes(text)) as Wire;
  }
}

/** The results of `trace` for a pipeline that has used only lanes, and for one that has not tried any. */
export const onLanes = (...replies: unknown[]): object => ({ replies, onLanes: replies.length, fallbacks: 0 });
export const atHome = (...replies: unknown[]): object => ({ replies, onLanes: 0, fallbacks: 0 });

export const error = (start: string): unknown => expect.stringMatching(`^-${start}`);
