import { latin1 } from "../../base/index.ts";
import { commandsOf } from "../../execution/acl/index.ts";
import type { CommandSpec } from "../../execution/commands/index.ts";
import { type HotKey, type NodeApi, type NodeStatus, type ShardUsage, toNodeStatus } from "../../node/index.ts";
import type { Connections, ProxyList } from "../connection/index.ts";
import type { History, LoadSample, MinuteCounts, Sample } from "./history.ts";

/** Measuring the shards takes a pass over the memtable, so it is repeated only at this interval. */
const USAGE_INTERVAL_MS = 3_000;
/** An older measurement is not reported. */
const USAGE_AGE_MS_MAX = 15_000;
/** The maximum number of hot keys, slow commands and clients that one node reports. */
const ROWS_MAX = 100;
/** Clients choose their names, which can be very long. */
const NAME_CHARACTERS_MAX = 128;
/** A client of a lane counts as active for this long after a command. */
const ACTIVE_MS = 10_000;

const busiest = <Row extends { readonly commands: number }>(rows: Row[]): Row[] =>
  rows.sort((left, right) => right.commands - left.commands).slice(0, ROWS_MAX);

export interface StatusReport extends NodeStatus {
  readonly version: string;
  readonly uptimeMs: number;
  readonly clients: number;
  /** 100 is one core. */
  readonly cpuPercent?: number | undefined;
  readonly residentBytes?: number;
  readonly usage?: readonly ShardUsage[] | undefined;
  readonly minutes?: readonly MinuteCounts[];
  readonly proxies?: ProxyList;
}

/** As in all reports, bytes are decoded as latin1. */
export interface SlowRow {
  readonly id: number;
  readonly atMs: number;
  readonly durationUs: number;
  readonly args: readonly string[];
  readonly address: string;
  /** The client's name. Nodes before 0.11.0 do not report it. */
  readonly name?: string;
}

interface ClientRow {
  readonly id: number;
  readonly address: string;
  readonly name: string;
  readonly user: string | undefined;
  readonly library: string;
  readonly ageMs: number;
  readonly idleMs: number;
  readonly commands: number;
  readonly lastCommand: string | undefined;
}

export interface ClientReport {
  readonly count: number;
  /** The clients that have sent the most commands. */
  readonly rows: readonly ClientRow[];
  /** The commands of proxies' lanes, by the client that sent them. Nodes before 0.11.0 list the lanes in `rows`. */
  readonly laneClients?: readonly Omit<ClientRow, "id" | "library" | "ageMs">[];
}

/** What a node reports on each topic. Nodes of other releases read these, so fields may be added but not renamed. */
export interface Reports {
  readonly status: StatusReport;
  readonly history: readonly Sample[];
  readonly load: readonly LoadSample[];
  readonly hotKeys: readonly HotKey[];
  readonly slowCommands: readonly SlowRow[];
  readonly clients: ClientReport;
}

export type Topic = keyof Reports;

/** The command that reveals the same information as the topic. */
const COMMANDS: Readonly<Record<Topic, string>> = {
  status: "info",
  history: "info",
  load: "cluster|slot-stats",
  hotKeys: "monitor",
  slowCommands: "slowlog|get",
  clients: "client|list",
};

export const TOPICS: readonly Topic[] = Object.keys(COMMANDS) as Topic[];
export const isTopic = (name: unknown): name is Topic => TOPICS.includes(name as Topic);
export const commandOfTopic = (topic: Topic): CommandSpec => commandsOf(COMMANDS[topic])?.[0] as CommandSpec;

export interface ReportSources {
  readonly node: NodeApi;
  readonly connections: Connections;
  readonly history: History;
  readonly slotLoad: { hotKeys(count: number, nowMs: number): HotKey[] };
}

/**
 * Produces the reports of this node, for its own console and for those of other nodes. The caller checks permissions.
 */
export class Reporter {
  readonly #sources: ReportSources;
  #usage: { readonly atMs: number; readonly shards: readonly ShardUsage[] } | undefined;
  #isMeasuring = false;
  #cpu: { readonly atMs: number; readonly seconds: number; readonly percent: number | undefined } | undefined;

  constructor(sources: ReportSources) {
    this.#sources = sources;
  }

  /** Answers `{topic, afterMs}`, where `afterMs` is the time of the last sample that the asker has. */
  answer(query: unknown): Reports[Topic] | undefined {
    const { topic, afterMs } = (query ?? {}) as { readonly topic?: unknown; readonly afterMs?: unknown };
    if (!isTopic(topic) || typeof afterMs !== "number") return undefined;
    const { node, history, slotLoad } = this.#sources;
    switch (topic) {
      case "status":
        return this.#status();
      case "history":
        return history.samplesAfter(afterMs);
      case "load":
        return history.loadAfter(afterMs);
      case "hotKeys":
        return slotLoad.hotKeys(ROWS_MAX, node.nowMs);
      case "slowCommands":
        return this.#slowCommands();
      case "clients":
        return this.#clients();
    }
  }

  /**
   * The status never waits for the disk. It reports the previous measurement of the shards, and starts the next one.
   */
  #status(): StatusReport {
    const { node, connections, history } = this.#sources;
    const model = node.inspect();
    const usageAgeMs = (): number => node.nowMs - (this.#usage?.atMs ?? Number.NEGATIVE_INFINITY);
    if (!this.#isMeasuring && usageAgeMs() >= USAGE_INTERVAL_MS) {
      this.#isMeasuring = true;
      model.measureShards((shards) => {
        this.#isMeasuring = false;
        this.#usage = { atMs: node.nowMs, shards };
      });
    }
    return {
      ...toNodeStatus(model),
      version: connections.serverInfo.version,
      uptimeMs: connections.serverInfo.uptimeMs(),
      clients: connections.size,
      cpuPercent: this.#cpuPercent(),
      residentBytes: connections.serverInfo.memory().residentBytes,
      usage: usageAgeMs() <= USAGE_AGE_MS_MAX ? this.#usage?.shards : undefined,
      minutes: history.minutes,
      proxies: connections.proxies.list(),
    };
  }

  /** Returns the average between the last two readings, unless nobody has asked for a while. */
  #cpuPercent(): number | undefined {
    const { serverInfo } = this.#sources.connections;
    const [before, atMs] = [this.#cpu, serverInfo.uptimeMs()];
    if (before !== undefined && atMs - before.atMs < USAGE_INTERVAL_MS) return before.percent;
    const { userSeconds, systemSeconds } = serverInfo.cpu();
    const seconds = userSeconds + systemSeconds;
    const isRecent = before !== undefined && atMs - before.atMs <= USAGE_AGE_MS_MAX;
    const percent = isRecent ? (100 * 1_000 * (seconds - before.seconds)) / (atMs - before.atMs) : undefined;
    this.#cpu = { atMs, seconds, percent };
    return percent;
  }

  #slowCommands(): SlowRow[] {
    return this.#sources.connections.slow.log.latest(ROWS_MAX).map(({ id, atSeconds, value, args, address, name }) => ({
      id,
      atMs: atSeconds * 1_000,
      durationUs: value,
      args: args.map((arg) => latin1(arg)),
      address,
      name: name.slice(0, NAME_CHARACTERS_MAX),
    }));
  }

  #clients(): ClientReport {
    const { all, laneClients, serverInfo, nowMs } = this.#sources.connections;
    const clients = [...all].filter(({ lane }) => lane?.origin.isKnown !== true);
    const rows = busiest(clients).map((client) => ({
      id: client.publicId,
      address: client.address,
      name: client.name.slice(0, NAME_CHARACTERS_MAX),
      user: client.user?.name,
      library: `${client.libraryName} ${client.libraryVersion}`.trim().slice(0, NAME_CHARACTERS_MAX),
      ageMs: serverInfo.wallMs() - client.openedMs,
      idleMs: nowMs - client.activeMs,
      commands: client.commands,
      lastCommand: client.lastCommand?.name,
    }));
    // The clients that have left stay in this table, so they must not displace those that are active.
    const known = [...laneClients.all];
    const active = known.filter(({ activeMs }) => nowMs - activeMs <= ACTIVE_MS);
    const ofLanes = [...new Set([...busiest(active), ...busiest(known)])].map(({ activeMs, lastCommand, ...rest }) => ({
      ...rest,
      idleMs: nowMs - activeMs,
      lastCommand: lastCommand?.name,
    }));
    return { count: clients.length, rows, laneClients: ofLanes };
  }
}
