import { type Build, requireBundle, versionOf } from "../published/programs.ts";
import { RedisServers } from "../redis/servers.ts";
import { withCluster } from "../with-cluster.ts";

/** One process that syncs every write before its reply. */
export interface Server {
  readonly port: number;
  readonly directory: string;
  pid(): number;
  /** Sends SIGKILL. */
  kill(): Promise<unknown>;
  /** Does not wait for the server to become ready. */
  respawn(): void;
}

export interface System {
  readonly title: string;
  run<Result>(directory: string, use: (server: Server) => Promise<Result>): Promise<Result>;
}

const NODE = "node-1";

export function sherd(memoryMib: number, other?: Build): System {
  requireBundle();
  const options = { nodes: 1, shards: 1, args: ["--memory-mib", `${memoryMib}`], ...(other && { cli: other.cli }) };
  return {
    title: other?.title ?? "sherd",
    run: (directory, use) =>
      withCluster({ directory, ...options }, (cluster) =>
        use({
          port: cluster.firstNode.respPort,
          directory,
          pid: () => cluster.process(NODE).pid,
          kill: () => cluster.kill(NODE),
          respawn: () => void cluster.spawn(NODE),
        }),
      ),
  };
}

export function kvrocks(memoryMib: number, overrides: Record<string, string | number> = {}): System {
  const options = {
    // Half of the memory is for the block cache, which includes indexes and filters, and a quarter for four memtables.
    "rocksdb.block_cache_size": Math.floor(memoryMib / 2),
    "rocksdb.write_buffer_size": Math.floor(memoryMib / 16),
    "rocksdb.compression": "lz4",
    "rocksdb.compression_start_level": 0,
    // By default, Kvrocks keeps up to 16 GiB of old logs for replicas, which would count as disk space.
    "rocksdb.wal_ttl_seconds": 0,
    "rocksdb.wal_size_limit_mb": 0,
    ...overrides,
  };
  return {
    title: `Kvrocks ${versionOf("kvrocks")}`,
    run: async (directory, use) => {
      const server = await RedisServers.single("kvrocks", directory, options);
      try {
        return await use({
          port: server.port,
          directory,
          pid: () => server.processIds()[0] as number,
          kill: () => server.stop("SIGKILL"),
          respawn: () => server.respawn(),
        });
      } finally {
        await server.stop("SIGKILL");
      }
    },
  };
}
