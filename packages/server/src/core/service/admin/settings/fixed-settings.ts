import { DATABASES, ELECTION_TICKS, REQUEST_LIMITS, TICK_MS } from "../../../base/index.ts";
import {
  SUBSCRIBER_UNREAD_BYTES_MAX,
  SUBSCRIBER_UNREAD_BYTES_SOFT,
  SUBSCRIBER_UNREAD_SOFT_MS,
} from "../../pubsub/index.ts";
import type { Setting } from "./setting.ts";

const ALWAYS_SYNCED = "every write is synced to disk on a majority of replicas before it is acknowledged";
const NOT_EVICTED = "keys are on disk and never evicted to save memory; `max-data-size` limits the data of the cluster";
const AT_START = "it is set when the node starts; see `sherd config`";
const START_UP_ONLY = "addresses, files and logging are configured when the node starts; see `sherd config`";
const CONSTANT = "it is fixed in this release";
const LEADERS = "replication and failover are automatic";
const USERS = "users are stored in the cluster; use ACL SETUSER, for example ACL SETUSER default >password";

/**
 * For each class of client: the hard limit in bytes, the soft limit, and the seconds allowed above it. 0 means no
 * limit.
 */
const OUTPUT_LIMITS = [
  "normal 0 0 0 slave 0 0 0 pubsub",
  SUBSCRIBER_UNREAD_BYTES_MAX,
  SUBSCRIBER_UNREAD_BYTES_SOFT,
  SUBSCRIBER_UNREAD_SOFT_MS / 1000,
].join(" ");

const SHOWN_CHARACTERS_MAX = 64;
const refused = (text: string, why: string): string =>
  `can't be set to '${text.slice(0, SHOWN_CHARACTERS_MAX)}': ${why}`;

/** A setting with a constant value. Setting the same value succeeds, because scripts often set what they depend on. */
const fixed = (name: string, value: string, why: string): Setting => ({
  names: [name],
  get: () => value,
  accept: (text) => (text.toLowerCase() === value.toLowerCase() ? () => {} : refused(text, why)),
});

/** A setting that CONFIG GET omits, because its value is secret or unknown to core. */
const hidden = (name: string, why: string): Setting => ({
  names: [name],
  get: () => undefined,
  accept: () => `can't be set by CONFIG: ${why}`,
});

/** Redis settings that concern the process: addresses, certificates, file names and logging. */
const PROCESS_SETTINGS = `
always-show-logo aof_rewrite_cpulist appenddirname appendfilename bgsave_cpulist bind bind-source-addr bio_cpulist
cluster-announce-bus-port cluster-announce-hostname cluster-announce-ip cluster-announce-port cluster-announce-tls-port
cluster-config-file cluster-port daemonize dbfilename disable-thp enable-module-command enable-protected-configs ignore-warnings
io-threads-do-reads logfile loglevel oom-score-adj-values pidfile port proc-title-template protected-mode replica-announce-ip
replica-announce-port server_cpulist set-proc-title shutdown-on-sigint shutdown-on-sigterm slave-announce-ip slave-announce-port
socket-mark-id supervised syslog-enabled syslog-facility syslog-ident tcp-backlog tls-auth-clients tls-ca-cert-dir
tls-ca-cert-file tls-cert-file tls-ciphers tls-ciphersuites tls-client-cert-file tls-client-key-file tls-client-key-file-pass
tls-cluster tls-dh-params-file tls-key-file tls-key-file-pass tls-port tls-prefer-server-ciphers tls-protocols tls-replication
tls-session-cache-size tls-session-cache-timeout tls-session-caching unixsocket unixsocketperm
`;

/** Returns the settings that CONFIG SET cannot change. Each rejects a change with a reason. */
export const fixedSettings = (directory: string, debugCommand: string): Setting[] => [
  fixed("appendfsync", "always", ALWAYS_SYNCED),
  fixed("appendonly", "yes", ALWAYS_SYNCED),
  // CONFIG GET takes the value from the cluster map, if the node has a zone.
  { ...hidden("availability-zone", "start the node with --zone"), get: () => "" },
  fixed("client-output-buffer-limit", OUTPUT_LIMITS, CONSTANT),
  fixed("client-query-buffer-limit", String(REQUEST_LIMITS.commandBytesMax), CONSTANT),
  fixed("cluster-enabled", "yes", "every node is part of a cluster"),
  fixed("cluster-node-timeout", String(TICK_MS * ELECTION_TICKS), CONSTANT),
  fixed("cluster-require-full-coverage", "no", "a shard without a leader does not stop the other shards from serving"),
  fixed("databases", String(DATABASES), "the number of databases is fixed at Redis' default"),
  fixed("dir", directory, AT_START),
  fixed("enable-debug-command", debugCommand, AT_START),
  fixed("io-threads", "1", CONSTANT),
  fixed("maxmemory", "0", NOT_EVICTED),
  fixed("maxmemory-clients", "0", "client buffers have their own limits; see INFO sherd"),
  fixed("min-replicas-to-write", "0", ALWAYS_SYNCED),
  fixed("min-slaves-to-write", "0", ALWAYS_SYNCED),
  fixed("proto-max-bulk-len", String(REQUEST_LIMITS.argumentBytesMax), CONSTANT),
  fixed("replicaof", "", LEADERS),
  fixed("slaveof", "", LEADERS),
  hidden("aclfile", USERS),
  hidden("acllog-max-len", CONSTANT),
  hidden("masterauth", LEADERS),
  hidden("masteruser", LEADERS),
  hidden("requirepass", USERS),
  ...PROCESS_SETTINGS.trim()
    .split(/\s+/)
    .map((name) => hidden(name, START_UP_ONLY)),
];
