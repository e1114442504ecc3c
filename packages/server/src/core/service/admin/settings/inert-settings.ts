import { parseMemory } from "../../../replication/cluster/index.ts";
import { integerProblem, type Problem, type Setting } from "./setting.ts";

/** Validates a value. Returns its normalized form, or the reason why it is invalid. */
type Validator = (text: string) => { readonly normalized: string } | Problem;

const VALUE_LENGTH_MAX = 1_024;

const yesNo: Validator = (text) =>
  /^(yes|no)$/i.test(text) ? { normalized: text.toLowerCase() } : "argument must be 'yes' or 'no'";
const oneOf =
  (...values: readonly string[]): Validator =>
  (text) =>
    values.includes(text.toLowerCase())
      ? { normalized: text.toLowerCase() }
      : `argument(s) must be one of the following: ${values.join(", ")}`;

const INT32_MAX = 2n ** 31n - 1n;
const INT64_MAX = 2n ** 63n - 1n;
const integer =
  (least: bigint, most: bigint): Validator =>
  (text) =>
    integerProblem(text, least, most) ?? { normalized: text };

/** A size with an optional unit, normalized to bytes. */
const memory: Validator = (text) => {
  const parsed = parseMemory(text);
  return typeof parsed === "string" ? parsed : { normalized: String(parsed.value) };
};

/** Pairs of seconds and numbers of changes, such as `900 1 300 10`. The list may be empty. */
const savePoints: Validator = (text) => {
  const words = text.split(" ").filter((word) => word !== "");
  const right = words.length % 2 === 0 && words.every((word) => /^\d{1,10}$/.test(word));
  return right && text.length <= VALUE_LENGTH_MAX ? { normalized: text } : "Invalid save parameters";
};

interface Definition {
  /** The current name, followed by older aliases, separated by spaces. */
  readonly names: string;
  /** The default in Redis. */
  readonly initial: string;
  readonly validate: Validator;
}

/** Creates a setting that has no effect. CONFIG GET returns the stored value under each of its names. */
function inert({ names, initial, validate }: Definition): Setting {
  let value = initial;
  return {
    names: names.split(" "),
    storedName: names.split(" ")[0],
    get: () => value,
    accept(text) {
      const found = validate(text);
      return typeof found === "string" ? found : () => void (value = found.normalized);
    },
  };
}

const of = (validate: Validator, defaults: Readonly<Record<string, string>>): Definition[] =>
  Object.entries(defaults).map(([names, initial]) => ({ names, initial, validate }));

/**
 * Redis 7 settings that clients, frameworks and operators' scripts change, and that have no counterpart in sherd. They
 * tune encodings, expiry, lazy freeing, persistence and replication.
 */
const DEFINITIONS: readonly Definition[] = [
  ...of(savePoints, { save: "" }),
  ...of(yesNo, {
    activedefrag: "no",
    activerehashing: "yes",
    "aof-disable-auto-gc": "no",
    "aof-load-truncated": "yes",
    "aof-rewrite-incremental-fsync": "yes",
    "aof-timestamp-enabled": "no",
    "aof-use-rdb-preamble": "yes",
    "cluster-allow-pubsubshard-when-down": "yes",
    "cluster-allow-reads-when-down": "no",
    "cluster-allow-replica-migration": "yes",
    "cluster-replica-no-failover cluster-slave-no-failover": "no",
    "crash-log-enabled": "yes",
    "crash-memcheck-enabled": "yes",
    "dynamic-hz": "yes",
    "jemalloc-bg-thread": "yes",
    "latency-tracking": "yes",
    "lazyfree-lazy-eviction": "no",
    "lazyfree-lazy-expire": "no",
    "lazyfree-lazy-server-del": "no",
    "lazyfree-lazy-user-del": "no",
    "lazyfree-lazy-user-flush": "no",
    "no-appendfsync-on-rewrite": "no",
    "rdb-del-sync-files": "no",
    "rdb-save-incremental-fsync": "yes",
    rdbchecksum: "yes",
    rdbcompression: "yes",
    "repl-disable-tcp-nodelay": "no",
    "repl-diskless-sync": "yes",
    "replica-announced": "yes",
    "replica-ignore-disk-write-errors": "no",
    "replica-ignore-maxmemory slave-ignore-maxmemory": "yes",
    "replica-lazy-flush slave-lazy-flush": "no",
    "replica-read-only slave-read-only": "yes",
    "replica-serve-stale-data slave-serve-stale-data": "yes",
    "stop-writes-on-bgsave-error": "yes",
  }),
  ...of(oneOf("allchannels", "resetchannels"), { "acl-pubsub-default": "resetchannels" }),
  ...of(oneOf("ip", "hostname", "unknown-endpoint"), { "cluster-preferred-endpoint-type": "ip" }),
  ...of(oneOf("no", "yes", "relative", "absolute"), { "oom-score-adj": "no" }),
  ...of(oneOf("ignore", "panic", "panic-on-replicas"), { "propagation-error-behavior": "ignore" }),
  ...of(oneOf("disabled", "on-empty-db", "swapdb"), { "repl-diskless-load": "disabled" }),
  ...of(oneOf("no", "yes", "clients"), { "sanitize-dump-payload": "no" }),
  ...of(integer(0n, INT64_MAX), {
    "busy-reply-threshold lua-time-limit": "5000",
    "hash-max-listpack-entries hash-max-ziplist-entries": "512",
    "repl-backlog-ttl": "3600",
    "set-max-intset-entries": "512",
    "set-max-listpack-entries": "128",
    "stream-node-max-entries": "100",
    "zset-max-listpack-entries zset-max-ziplist-entries": "128",
  }),
  ...of(integer(0n, INT32_MAX), {
    "auto-aof-rewrite-percentage": "100",
    "cluster-migration-barrier": "1",
    "cluster-replica-validity-factor cluster-slave-validity-factor": "10",
    hz: "10",
    "lfu-decay-time": "1",
    "lfu-log-factor": "10",
    "list-compress-depth": "0",
    "min-replicas-max-lag min-slaves-max-lag": "10",
    "repl-diskless-sync-delay": "5",
    "repl-diskless-sync-max-replicas": "0",
    "replica-priority slave-priority": "100",
    "shutdown-timeout": "10",
  }),
  ...of(integer(1n, INT32_MAX), {
    "maxmemory-samples": "5",
    "repl-ping-replica-period repl-ping-slave-period": "10",
    "repl-timeout": "60",
  }),
  ...of(integer(-INT32_MAX - 1n, INT32_MAX), { "list-max-listpack-size list-max-ziplist-size": "-2" }),
  ...of(integer(1n, 10n), { "active-expire-effort": "1" }),
  ...of(integer(0n, 100n), { "maxmemory-eviction-tenacity": "10" }),
  ...of(integer(1n, 99n), { "active-defrag-cycle-max": "25", "active-defrag-cycle-min": "1" }),
  ...of(integer(0n, 1000n), { "active-defrag-threshold-lower": "10", "active-defrag-threshold-upper": "100" }),
  ...of(integer(1n, INT64_MAX), { "active-defrag-max-scan-fields": "1000" }),
  ...of(memory, {
    "active-defrag-ignore-bytes": "104857600",
    "auto-aof-rewrite-min-size": "67108864",
    "cluster-link-sendbuf-limit": "0",
    "hash-max-listpack-value hash-max-ziplist-value": "64",
    "hll-sparse-max-bytes": "3000",
    "repl-backlog-size": "1048576",
    "set-max-listpack-value": "64",
    "stream-node-max-bytes": "4096",
    "zset-max-listpack-value zset-max-ziplist-value": "64",
  }),
];

/** Returns a new set of these settings, with their default values. */
export const inertSettings = (): Setting[] => DEFINITIONS.map(inert);
