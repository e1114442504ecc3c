import { randomBytes } from "node:crypto";
import { addressName, keySlot } from "@sherd/client";
import { hashTagOfSlot, KEY_BYTES_MAX } from "../../../core/base/index.ts";
import type { Store } from "./store.ts";

/* Key names that are made to fall into a given slot. */

/** A hash tag, with its braces, that selects the slot. */
export const keyInSlot = (slot: number): Buffer => Buffer.from(hashTagOfSlot(slot));

/**
 * One key for each server that must be asked about the whole keyspace. A single or forwarding server answers for all
 * keys.
 */
export function keyOfEachServer(store: Store): Buffer[] {
  const slotOfLeader = new Map(store.topology.slots.map(({ leader, from }) => [addressName(leader), from]));
  return store.isRouting ? [...slotOfLeader.values()].map(keyInSlot) : [Buffer.alloc(0)];
}

const RUN_ID = randomBytes(8).toString("hex");
let stagingNames = 0;
/**
 * A staging key starts with at most this much of the real key. That leaves space for a hash tag, the marker, the run's
 * id and two counters.
 */
const STAGING_PREFIX_BYTES_MAX = KEY_BYTES_MAX - 80;
const OPENING_BRACE = 0x7b;

/**
 * Returns a function that gives unique key names in the slot of `key`, one for each step. As far as the slot and the
 * key length limit allow, they start with `key`, so that an ACL pattern such as `app:*` covers them.
 */
export function stagingKeysOf(key: Uint8Array): (step: number) => Buffer {
  const prefix = key.subarray(0, STAGING_PREFIX_BYTES_MAX);
  const suffix = Buffer.from(`:sherd-staging:${RUN_ID}:${stagingNames++}:`);
  const brace = prefix.indexOf(OPENING_BRACE);
  // Only the first opening brace counts, and only if something stands between it and the next closing brace.
  const hasTag = brace >= 0 && prefix.indexOf(0x7d, brace) > brace + 1;
  const stem = hasTag ? [prefix] : [brace < 0 ? prefix : prefix.subarray(0, brace), keyInSlot(keySlot(key))];
  return (step) => Buffer.concat([...stem, suffix, Buffer.from(String(step))]);
}
