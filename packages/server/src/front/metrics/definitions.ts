import { AVAILABILITY } from "./availability.ts";
import { COMMANDS, CONNECTIONS } from "./clients.ts";
import { COPIES } from "./copies.ts";
import { CROSS_SHARD } from "./cross-shard.ts";
import { INDEXES } from "./indexes.ts";
import { LINKS } from "./links.ts";
import { MEMORY } from "./memory.ts";
import type { MetricDefinition } from "./metric.ts";
import { MOVES } from "./moves.ts";
import { NODE } from "./node.ts";
import { SHARDS } from "./shards.ts";
import { STORAGE } from "./storage.ts";
import { TLS } from "./tls.ts";

/** All metrics, in the order of docs/run/metrics.md. */
export const metricDefinitions: readonly MetricDefinition[] = [
  ...NODE,
  ...COMMANDS,
  ...CONNECTIONS,
  ...MEMORY,
  ...STORAGE,
  ...SHARDS,
  ...AVAILABILITY,
  ...LINKS,
  ...CROSS_SHARD,
  ...COPIES,
  ...MOVES,
  ...INDEXES,
  ...TLS,
];
