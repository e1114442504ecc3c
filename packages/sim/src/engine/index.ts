/**
 * The storage engine of a simulated host, which keeps the rows across processes. It is either the production engine on
 * a simulated disk, or a faster in-memory engine. This folder knows nothing about nodes or the meaning of rows.
 *
 * Fault model of LevelDB's files
 * - LevelDB works in steps, each at one instant of virtual time. A crash leaves any state of the files since the last
 *   delivered reply.
 * - A power failure keeps, truncates or drops unsynced data, zeroes pages of it, or fills it with garbage. Unsynced new
 *   files may vanish, and deleted files may reappear.
 * - Corruption in LevelDB's log silently loses the tail of the log. The in-memory engine loses its last batches in the
 *   same way.
 * - The disk fills up, and reads and writes fail.
 */
export { LevelStorage } from "./level-storage.ts";
export { MemoryStorage } from "./memory-storage.ts";
export { ENGINE_KINDS, type EngineKind, type Storage } from "./storage.ts";
