/** Divides the process's file descriptors, so that no number of connections can leave the store without one. */
import { systemFileText } from "./system-file.ts";

const LIMITS = "/proc/self/limits";
/** This covers the 10,000 RESP and 4,096 gRPC connections of a node, and some that are closing. */
const CLIENTS_WANTED = 15_000;
/** LevelDB allows no more. */
const OPEN_TABLES_MAX = 50_000;
/** No share but that of the SSTables is limited by this many descriptors. */
export const AMPLE_OPEN_FILES = 65_536;
/** The open SSTables on a system that does not report its limit. */
const OPEN_TABLES_ASSUMED = 2_048;

export interface DescriptorShares {
  /** The SSTables in the table cache. They get at least a quarter of all descriptors. */
  readonly tables: number;
  /** The WAL's segments, SSTables that are in use outside the cache, logs, pipes, and the event loops of threads. */
  readonly otherFiles: number;
  readonly acceptedPeers: number;
  readonly dialedPeers: number;
  /** HTTP has its own share, so that health checks pass while clients are refused. */
  readonly http: number;
  /** The RESP connections that are accepted only to get an error. */
  readonly refusals: number;
  /** RESP and gRPC connections, and those that MIGRATE and SYNC open. */
  readonly clients: number;
}

export function divideDescriptors(limit: number): DescriptorShares {
  const part = (divisor: number, max: number): number => Math.min(max, Math.floor(limit / divisor));
  const reserved = {
    otherFiles: Math.max(part(3, 192), part(16, 512)),
    acceptedPeers: part(10, 1_536),
    dialedPeers: part(16, 256),
    http: part(16, 1_024),
    refusals: part(32, 256),
  };
  const left = Object.values(reserved).reduce((rest, share) => rest - share, limit);
  const tables = Math.min(OPEN_TABLES_MAX, Math.max(Math.floor(limit / 4), left - CLIENTS_WANTED));
  return { ...reserved, tables, clients: left - tables };
}

/** Returns undefined if the system reports no limit. Node has raised the soft limit to the hard limit when it started. */
export function openFilesMax(): number | undefined {
  const limit = /^Max open files\s+(\d+)/m.exec(systemFileText(LIMITS))?.[1];
  return limit === undefined ? undefined : Number(limit);
}

/** Returns the shares of this process. */
export function descriptorShares(): DescriptorShares {
  const limit = openFilesMax();
  if (limit !== undefined) return divideDescriptors(limit);
  return { ...divideDescriptors(AMPLE_OPEN_FILES), tables: OPEN_TABLES_ASSUMED };
}
