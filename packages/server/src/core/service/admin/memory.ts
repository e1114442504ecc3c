import { integer, mapOf, type NodeHandlers, OK, type Reply, verbatim } from "../../execution/commands/index.ts";
import type { AdminSources } from "./sources.ts";

function stats({ serverInfo, node, clients }: AdminSources): Reply {
  const { residentBytes, heapBytes } = serverInfo.memory();
  const { keysLed, raftMemoryBytes, store } = node.inspect();
  const fields: [string, number][] = [
    ["total.allocated", heapBytes],
    ["resident", residentBytes],
    ["clients.normal", clients.buffers().totalBytes],
    ["keys.count", keysLed],
    ["raft", raftMemoryBytes],
    ["store.memtable", store.memtableBytes],
    ["store.cache", store.cacheBytes],
  ];
  return mapOf(fields.map(([name, value]) => [name, integer(value)]));
}

/** MEMORY DOCTOR reports it if more than this fraction of the resident memory is outside the heap and the buffers. */
const UNEXPLAINED_FRACTION = 0.7;
const SMALL_BYTES = 256 * 1024 * 1024;
/** MEMORY DOCTOR reports it if the client buffers hold more than this. */
const UNUSUAL_CLIENTS_BYTES = 64 * 1024 * 1024;

function doctor({ serverInfo, clients }: AdminSources): Reply {
  const { residentBytes, heapBytes } = serverInfo.memory();
  const findings: string[] = [];
  const { totalBytes } = clients.buffers();
  if (totalBytes > UNUSUAL_CLIENTS_BYTES) {
    findings.push(
      `Client buffers hold ${totalBytes} bytes. The tot-mem field of CLIENT LIST shows each client's share.`,
    );
  }
  if (residentBytes > SMALL_BYTES && residentBytes - heapBytes > residentBytes * UNEXPLAINED_FRACTION) {
    findings.push(
      `${residentBytes - heapBytes} of ${residentBytes} resident bytes are outside the heap and the buffers. The Raft core's memory ` +
        "never shrinks (raft_memory_bytes in INFO), and the storage engine has its own cache.",
    );
  }
  return verbatim(
    findings.length === 0 ? "Nothing about this node's memory is unusual.\n" : `${findings.join("\n")}\n`,
  );
}

export const memoryHandlers = (sources: AdminSources): NodeHandlers<unknown> => ({
  "memory|doctor": () => doctor(sources),
  "memory|malloc-stats": () => verbatim("Stats not supported for the current allocator"),
  // V8's garbage collector decides when to release memory.
  "memory|purge": () => OK,
  "memory|stats": () => stats(sources),
});
