/** Branded id types, which keep a shard id from being passed where a replica id is expected, for example. */
declare const brand: unique symbol;
type Brand<T, Name extends string> = T & { readonly [brand]: Name };

/**
 * 40 lower-case hex digits, like a node id in Redis Cluster. A node keeps its id across restarts and address changes.
 */
export type NodeId = Brand<string, "NodeId">;
/** 40 lower-case hex digits, shared by all nodes of a cluster. */
export type ClusterId = Brand<string, "ClusterId">;
/**
 * 40 lower-case hex digits, generated once per data directory. The id distinguishes a wiped directory from the
 * original.
 */
export type DirectoryId = Brand<string, "DirectoryId">;
/**
 * The u32 id of a Raft group. Group 0 is the meta group, and all others are shards. The coordinator's group counts as a
 * shard without slots.
 */
export type GroupId = Brand<number, "GroupId">;
/** The id of a member of a Raft group, from 1 to 2^53-1. Ids are never reused, within or across groups. */
export type ReplicaId = Brand<number, "ReplicaId">;
/**
 * A hash slot from 0 to 16383: the CRC16 of the key or its hash tag, modulo 16384, as in Redis Cluster. The slot of a
 * command also carries a flag and the database number in its higher bits (see `slots.ts`).
 */
export type Slot = Brand<number, "Slot">;
/** A Raft log index, as a safe integer. Index 0 is the position before the first entry. */
export type Index = Brand<number, "Index">;
/** A Raft term, as a safe integer. */
export type Term = Brand<number, "Term">;
/**
 * A key prefix: the u32 that begins the storage engine's keys for one database of one replica. FLUSHDB switches to a
 * new prefix. A prefix is local to a node, and is reused only when nothing is left under it.
 */
export type PrefixId = Brand<number, "PrefixId">;
/**
 * The number of times a node has started on its data directory. It is made durable before the node sends any message.
 */
export type BootCounter = Brand<number, "BootCounter">;

const HEX_ID = /^[0-9a-f]{40}$/;

export const isHexId = (text: string): boolean => HEX_ID.test(text);
export const nodeId = (text: string): NodeId => text as NodeId;
export const clusterId = (text: string): ClusterId => text as ClusterId;
export const directoryId = (text: string): DirectoryId => text as DirectoryId;
export const groupId = (value: number): GroupId => value as GroupId;
export const replicaId = (value: number): ReplicaId => value as ReplicaId;
export const slot = (value: number): Slot => value as Slot;
export const index = (value: number): Index => value as Index;
export const term = (value: number): Term => value as Term;
export const prefixId = (value: number): PrefixId => value as PrefixId;
export const bootCounter = (value: number): BootCounter => value as BootCounter;

/** The group that holds the cluster map. */
export const META_GROUP: GroupId = groupId(0);
/** The id that Raft messages use for "no replica", when no leader is known or no vote has been cast. */
export const NO_REPLICA: ReplicaId = replicaId(0);
export const SLOT_COUNT = 16_384;
