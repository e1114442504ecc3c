/**
 * npm run bench -- PROGRAM [OPTIONS]: runs one of the benchmark programs of this folder.
 *
 *   cluster     three nodes on this machine under redis-benchmark
 *   redis       this build and Redis Cluster, in turn
 *   keys        three nodes with more and more keys: rates, memory, and the time from kill -9 of all until they serve
 *   idle        what nodes take while nobody uses them
 *   compare     this build and another, in turn
 *   restart     a node full of keys: memory, and the time from kill -9 until it serves again
 *   replace     the disk of one of three nodes is lost: the time until all is replicated again, and what others wait
 *   expiry      keys that all end in the same second: what others wait
 *   log         the write-ahead log, beside bare writes
 *   store       the store: loading, updates, misses, restart, memory
 *   peer        the transport between nodes
 *   client      client libraries on one cluster: @sherd/client, ioredis, node-redis
 *   connection  a client's connection, at a node that answers at once
 *   raft-core   the Raft core alone
 */
const PROGRAMS: Readonly<Record<string, string>> = {
  cluster: "./cluster/main.js",
  redis: "./redis/main.js",
  keys: "./keys.js",
  idle: "./idle.js",
  compare: "./cluster/compare.js",
  restart: "./restart/main.js",
  replace: "./replace/main.js",
  expiry: "./expiry/main.js",
  log: "./log.js",
  store: "./store.js",
  peer: "./peer.js",
  client: "./client/main.js",
  connection: "./connection.js",
  "raft-core": "./raft-core.js",
};

const [name] = process.argv.splice(2, 1);
const program = PROGRAMS[name ?? ""];
if (program === undefined) {
  process.stderr.write(`usage: npm run bench -- ${Object.keys(PROGRAMS).join("|")} [OPTIONS]\n`);
  process.exit(2);
}
await import(program);
