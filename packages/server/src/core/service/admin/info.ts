import { KIB, latin1, SLOT_COUNT, TICK_MS } from "../../base/index.ts";
import { AsyncReply, type NodeHandlers, type Reply, verbatim } from "../../execution/commands/index.ts";
import { type KeyCountsByShard, type StatusModel, statusNumbers } from "../../node/index.ts";
import { LeaderKeyCounts } from "../keyspace/index.ts";
import { constantFields } from "./info-constants.ts";
import { moduleFields } from "./modules.ts";
import { roleFields } from "./roles.ts";
import { type AdminSources, type Caller, modeFor, type ServerMode, seesSingleServer } from "./sources.ts";

/**
 * The version of Redis whose commands and replies sherd follows. Client libraries enable features based on it: redis-py
 * refuses client-side caching below 7.4.
 */
export const REDIS_COMPATIBLE_VERSION = "7.4.0";

type Field = readonly [name: string, value: string | number];

/** The inputs of one INFO reply. */
interface InfoSources extends AdminSources {
  readonly status: StatusModel;
  readonly caller: Caller;
  readonly mode: ServerMode;
  readonly hidesCluster: boolean;
  /**
   * A cluster client sends INFO to every node and adds up the keys, so it is shown those of the shards that this node
   * leads. Other clients are shown the keys of the whole cluster, as with DBSIZE.
   */
  readonly keyScope: "led" | "cluster";
  /** The key counts that were read from the shards' leaders for this reply, if any. */
  readonly keysFromLeaders: KeyCountsByShard | undefined;
}

interface Section {
  readonly name: string;
  /** True if the section is shown only when it is requested by name or with `all`. */
  readonly extra?: true;
  readonly fields: (sources: InfoSources) => Field[];
}

/** Formats a size as Redis does in the `_human` fields, which `redis-cli --stat` displays. */
function humanBytes(bytes: number): string {
  const units = ["B", "K", "M", "G", "T"];
  let at = 0;
  let value = bytes;
  for (; value >= KIB && at < units.length - 1; at += 1) value /= KIB;
  return at === 0 ? `${bytes}B` : `${value.toFixed(2)}${units[at]}`;
}

const seconds = (ms: number): number => Math.floor(ms / 1000);

function serverFields({ serverInfo, node, mode }: InfoSources): Field[] {
  const addresses = node.map.nodes.get(node.id)?.addresses;
  return [
    ["redis_version", REDIS_COMPATIBLE_VERSION],
    ["redis_mode", mode],
    ["server_name", "sherd"],
    ["sherd_version", serverInfo.version],
    ["os", serverInfo.system],
    ["node_version", serverInfo.nodeVersion],
    ["arch_bits", 64],
    ["process_id", serverInfo.processId],
    ["run_id", node.id],
    ["tcp_port", (mode === "cluster" ? addresses?.clusterPort : addresses?.respPort) ?? 0],
    ["server_time_usec", Math.round(serverInfo.wallMs() * 1000)],
    ["uptime_in_seconds", seconds(serverInfo.uptimeMs())],
    ["uptime_in_days", Math.floor(serverInfo.uptimeMs() / 86_400_000)],
    // The frequency of ticks, which corresponds to that of Redis' periodic tasks.
    ["hz", 1000 / TICK_MS],
    ["configured_hz", 1000 / TICK_MS],
    ["config_file", ""],
    ["availability_zone", node.map.nodes.get(node.id)?.zone ?? ""],
  ];
}

function clientFields({ clients, status, settings, tracking, hidesCluster }: InfoSources): Field[] {
  const { largestInputBytes, largestOutputBytes } = clients.buffers();
  return [
    ["connected_clients", clients.connected],
    ["cluster_connections", hidesCluster ? 0 : status.peers.filter(({ up }) => up).length],
    ["maxclients", settings.clientsMax],
    ["client_recent_max_input_buffer", largestInputBytes],
    ["client_recent_max_output_buffer", largestOutputBytes],
    ["blocked_clients", clients.blocked],
    ["tracking_clients", tracking.counts.clients],
    ["monitors", clients.monitors],
    ["incomplete_input_bytes", clients.unfinishedInputBytes],
    ["input_backlog_bytes", clients.backlogBytes],
  ];
}

function memoryFields({ serverInfo, clients, status }: InfoSources): Field[] {
  const { residentBytes, heapBytes } = serverInfo.memory();
  const { memoryBytes } = serverInfo;
  const { dataSize } = status;
  // The peak is sampled only once per second, so the current value may exceed it.
  const peakBytes = Math.max(clients.memoryPeakBytes, heapBytes);
  // The dataset in memory is the memtable and the row cache. The complete dataset is on disk.
  const datasetBytes = status.store.memtableBytes + status.store.cacheBytes;
  return [
    ["used_memory", heapBytes],
    ["used_memory_human", humanBytes(heapBytes)],
    ["used_memory_rss", residentBytes],
    ["used_memory_rss_human", humanBytes(residentBytes)],
    ["used_memory_peak", peakBytes],
    ["used_memory_peak_human", humanBytes(peakBytes)],
    ["used_memory_peak_perc", `${((100 * heapBytes) / Math.max(1, peakBytes)).toFixed(2)}%`],
    ["total_system_memory", memoryBytes],
    ["total_system_memory_human", humanBytes(memoryBytes)],
    ["used_memory_overhead", Math.max(0, heapBytes - datasetBytes)],
    ["used_memory_dataset", datasetBytes],
    ["used_memory_dataset_perc", `${((100 * datasetBytes) / Math.max(1, heapBytes)).toFixed(2)}%`],
    ["maxmemory", 0],
    ["maxmemory_human", "0B"],
    ["maxmemory_policy", dataSize.policy],
    ["data_size", dataSize.bytes],
    ["data_size_human", humanBytes(dataSize.bytes)],
    ["data_size_complete", Number(dataSize.isComplete)],
    ["max_data_size", dataSize.maxBytes],
    ["max_data_size_human", humanBytes(dataSize.maxBytes)],
    ["mem_fragmentation_ratio", (residentBytes / Math.max(1, heapBytes)).toFixed(2)],
    ["mem_fragmentation_bytes", residentBytes - heapBytes],
    ["mem_allocator", "v8"],
    ["mem_clients_normal", clients.buffers().totalBytes],
    ...budgetFields(serverInfo, status.store),
  ];
}

/**
 * The memory budget and its users (docs/run/scaling.md). `maxmemory` stays 0, because the budget does not limit data.
 */
function budgetFields(
  { budget, budgetUse }: InfoSources["serverInfo"],
  store: InfoSources["status"]["store"],
): Field[] {
  if (budget === undefined || budgetUse === undefined) return [];
  return [
    ["memory_budget", budget.totalBytes],
    ["memory_budget_human", humanBytes(budget.totalBytes)],
    ["mem_row_cache", store.cacheBytes],
    ["mem_row_cache_limit", budgetUse.rowCacheLimitBytes],
    ["mem_memtable", store.memtableBytes],
    ["mem_memtable_limit", budget.memtableBytes],
    ["mem_key_index", store.keyIndexBytes],
    ["mem_key_index_limit", budgetUse.keyIndexLimitBytes],
    ["mem_key_filters", store.keyFilterBytes],
    ["mem_key_filters_limit", budget.keyFilterBytes],
    ["mem_engine", budgetUse.engineBytes],
    ["mem_table_cache_limit", budget.tableCacheBytes],
    ["mem_forced_collections", budgetUse.forcedCollections],
  ];
}

function statsFields({ clients, sinceReset, access, pubsub, tracking }: AdminSources): Field[] {
  const counts = sinceReset.countsOf(clients.counts);
  const { statistics } = sinceReset;
  return [
    ["total_connections_received", counts.accepted],
    ["total_commands_processed", counts.commands],
    ["instantaneous_ops_per_sec", clients.commandsPerSecond],
    ["total_net_input_bytes", counts.inputBytes],
    ["total_net_output_bytes", counts.outputBytes],
    ["instantaneous_input_kbps", (clients.inputBytesPerSecond / KIB).toFixed(2)],
    ["instantaneous_output_kbps", (clients.outputBytesPerSecond / KIB).toFixed(2)],
    ["rejected_connections", counts.rejected],
    ["acl_access_denied_auth", access.log.counts.auth],
    ["acl_access_denied_cmd", access.log.counts.command],
    ["acl_access_denied_key", access.log.counts.key],
    ["acl_access_denied_channel", access.log.counts.channel],
    ["acl_access_denied_db", access.log.counts.database],
    ["closed_idle_connections", counts.closedIdle],
    ["closed_slow_connections", counts.closedSlow],
    ["client_query_buffer_limit_disconnections", counts.closedStalled],
    ["expired_keys", counts.expiredKeys],
    ["evicted_keys", counts.evictedKeys],
    ["evicted_clients", counts.closedUnread],
    ["unread_reply_bytes", clients.unreadReplyBytes],
    ["keyspace_hits", counts.keyspaceHits],
    ["keyspace_misses", counts.keyspaceMisses],
    // sherd never forks.
    ["latest_fork_usec", 0],
    ["total_forks", 0],
    ["total_error_replies", [...statistics.errors.values()].reduce((sum, count) => sum + count, 0)],
    ["unknown_commands", statistics.unknown],
    ["pubsub_channels", pubsub.channelCount],
    ["pubsub_patterns", pubsub.patternCount],
    ["pubsubshard_channels", pubsub.shardChannelCount],
    ["tracking_total_keys", tracking.counts.keys],
    ["tracking_total_items", tracking.counts.items],
    ["tracking_total_prefixes", tracking.counts.prefixes],
    ["pubsub_unread_bytes", pubsub.unread.bytes],
    ["pubsub_subscribers_closed", pubsub.unread.closed + pubsub.backlog.closed],
    ["pubsub_backlog_bytes", pubsub.backlog.bytes],
  ];
}

function replicationFields(sources: InfoSources): Field[] {
  const { node, status, caller } = sources;
  const offsets = status.replicationOffsets();
  const led = node.map.shards.filter((shard) => node.leaderOf(shard.group)?.node === node.id);
  return [
    ...roleFields(caller, sources, offsets),
    ["master_failover_state", "no-failover"],
    ["master_replid", node.id],
    ["master_repl_offset", offsets.applied],
    ["shards_led", led.length],
  ];
}

function sherdFields({ node, clients, status }: InfoSources): Field[] {
  const { name, ready, map, replicas, peers, problems } = status;
  return [
    ["node_name", name],
    ["ready", ready ? 1 : 0],
    ["problems", problems.length],
    // Problems are numbered as Redis numbers replicas. A field must be one line, so line breaks are replaced.
    ...problems.map(({ kind, text }, at): Field => [`problem${at}`, `${kind}: ${text.replace(/\s+/g, " ")}`]),
    ["map_version", map.version],
    ["replicas", replicas.length],
    ["replicas_stopped", replicas.filter((replica) => replica.stopped !== undefined).length],
    ["replicas_damaged", replicas.filter((replica) => replica.damaged !== undefined).length],
    ["peers_up", peers.filter((peer) => peer.up).length],
    ["peers_down", peers.filter((peer) => !peer.up).length],
    ["active_expiry", node.activeExpiry ? 1 : 0],
    ...Object.entries(statusNumbers(status)),
    ...Object.entries(clients.limits),
  ];
}

/** These cover the indexes of this node's replicas, and the documents of the shards that it leads. */
function searchFields({ status }: InfoSources): Field[] {
  const indexes = status.indexes();
  return [
    ["search_number_of_indexes", indexes.length],
    ["search_number_of_active_indexes_indexing", indexes.filter(({ building }) => building > 0).length],
    ["search_total_indexed_documents", indexes.reduce((sum, { documents }) => sum + documents, 0)],
  ];
}

function commandFields({ sinceReset }: AdminSources): Field[] {
  const fields: Field[] = [];
  sinceReset.statistics.forEach(({ name, calls, failed, rejected, durations }) => {
    const perCall = calls === 0 ? 0 : durations.sumUs / calls;
    const numbers = `calls=${calls},usec=${durations.sumUs},usec_per_call=${perCall.toFixed(2)}`;
    fields.push([`cmdstat_${name}`, `${numbers},rejected_calls=${rejected},failed_calls=${failed}`]);
  });
  return fields;
}

function latencyFields({ sinceReset, settings }: AdminSources): Field[] {
  const fields: Field[] = [];
  sinceReset.statistics.forEach(({ name, calls, durations }) => {
    if (calls === 0) return;
    const parts = settings.percentiles.map((part) => `p${part}=${durations.quantileUs(part / 100).toFixed(3)}`);
    fields.push([`latency_percentiles_usec_${name}`, parts.join(",")]);
  });
  return fields;
}

/** The sections of Redis, and one for sherd. A statistic that sherd does not measure is omitted. */
const sections: readonly Section[] = [
  { name: "Server", fields: serverFields },
  { name: "Clients", fields: clientFields },
  { name: "Memory", fields: memoryFields },
  {
    name: "Persistence",
    fields: ({ serverInfo, node }) => [
      // ioredis waits until this field is 0. A node opens its ports only after it has recovered its data.
      ["loading", node.map.standby?.isLoading === true || node.loadingError !== undefined ? 1 : 0],
      ["async_loading", 0],
      ["rdb_changes_since_last_save", 0],
      ["rdb_bgsave_in_progress", 0],
      // Every acknowledged write is already on disk.
      ["rdb_last_save_time", seconds(serverInfo.wallMs())],
      ["rdb_last_bgsave_status", "ok"],
      // Redis reports -1 if there has been no background save.
      ["rdb_last_bgsave_time_sec", -1],
      ["rdb_current_bgsave_time_sec", -1],
      ["aof_enabled", 1],
      ["aof_rewrite_in_progress", 0],
      ["aof_rewrite_scheduled", 0],
      ["aof_last_bgrewrite_status", "ok"],
      ["aof_last_write_status", "ok"],
    ],
  },
  { name: "Stats", fields: statsFields },
  { name: "Replication", fields: replicationFields },
  {
    name: "CPU",
    fields: ({ serverInfo }) => {
      const { userSeconds, systemSeconds } = serverInfo.cpu();
      return [
        ["used_cpu_sys", systemSeconds.toFixed(6)],
        ["used_cpu_user", userSeconds.toFixed(6)],
        ["used_cpu_sys_children", "0.000000"],
        ["used_cpu_user_children", "0.000000"],
      ];
    },
  },
  { name: "Modules", fields: moduleFields },
  { name: "Search", extra: true, fields: searchFields },
  { name: "Commandstats", extra: true, fields: commandFields },
  {
    name: "Errorstats",
    fields: ({ sinceReset }) =>
      [...sinceReset.statistics.errors].map(([kind, count]) => [`errorstat_${kind}`, `count=${count}`]),
  },
  { name: "Latencystats", extra: true, fields: latencyFields },
  { name: "Sherd", fields: sherdFields },
  {
    name: "Cluster",
    fields: ({ node, mode, hidesCluster }) =>
      hidesCluster
        ? [["cluster_enabled", 0]]
        : [
            ["cluster_enabled", mode === "cluster" ? 1 : 0],
            ["cluster_shards", node.map.shards.length],
            ["cluster_slots", SLOT_COUNT],
          ],
  },
  {
    name: "Keyspace",
    fields({ status, serverInfo, keyScope, keysFromLeaders }) {
      const nowMs = serverInfo.wallMs();
      const ttlMs = Math.max(0, Math.round((status.averageExpiryMs() ?? nowMs) - nowMs));
      return status.keysByDatabase(keyScope, keysFromLeaders).flatMap(({ keys, expiring }, database): Field[] => {
        const average = expiring === 0 ? 0 : ttlMs;
        return keys === 0 ? [] : [[`db${database}`, `keys=${keys},expires=${expiring},avg_ttl=${average}`]];
      });
    },
  },
];

/** Renders the requested sections, or the default ones. An unknown section name is ignored, as in Redis. */
function infoText(sources: InfoSources, requested: readonly string[]): string {
  const all = requested.includes("all") || requested.includes("everything");
  const includesDefault = all || requested.length === 0 || requested.includes("default") || requested.includes("");
  const texts: string[] = [];
  for (const section of sections) {
    const named = requested.includes(section.name.toLowerCase());
    if (!named && !(section.extra === true ? all : includesDefault)) continue;
    const fields = [...section.fields(sources), ...Object.entries(constantFields[section.name] ?? {})];
    const lines = fields.map(([name, value]) => `${name}:${value}\r\n`);
    texts.push(`# ${section.name}\r\n${lines.join("")}`);
  }
  return texts.join("\r\n");
}

export function infoHandlers(sources: AdminSources): NodeHandlers<Caller> {
  const leaderKeyCounts = new LeaderKeyCounts(sources.node);
  return {
    info(args, caller) {
      const { id, redirect, isInExec } = caller;
      const mode = modeFor(caller, sources.serverInfo);
      const hidesCluster = seesSingleServer(caller, sources.serverInfo);
      const requested = args.map((arg) => latin1(arg).toLowerCase());
      const keyScope = redirect ? "led" : "cluster";
      const render = (keysFromLeaders?: KeyCountsByShard): Reply =>
        verbatim(
          infoText(
            { ...sources, status: sources.node.inspect(), caller, mode, hidesCluster, keyScope, keysFromLeaders },
            requested,
          ),
        );
      // The leaders are asked only if the section is named. Health checks and connecting clients send a plain INFO,
      // which must not wait for other nodes.
      if (!requested.includes("keyspace") || isInExec === true) return render();
      const asyncReply = new AsyncReply();
      leaderKeyCounts.read({ id, redirect }, (counts) => asyncReply.complete(render(counts)));
      return asyncReply;
    },
  };
}
