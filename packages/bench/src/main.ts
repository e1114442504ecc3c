/**
 * npm run bench -- PROGRAM [OPTIONS] runs one of these benchmarks.
 *
 *   published   applications, large commands, SET and GET beside Valkey, Kvrocks and etcd: the published figures
 *   scale       the estimated capacity of 3, 6 and 12 nodes, beside Valkey
 *   cluster     three nodes on this host under redis-benchmark
 *   redis       this build compared with Redis Cluster
 *   cross-shard transactions and BullMQ over several shards, and their effect on single-key commands
 *   json        reads and writes of JSON documents beside Kvrocks
 *   json-edits  the CPU time of JSON commands, optionally beside another build
 *   keys        throughput, memory and crash recovery time of three nodes as the number of keys grows
 *   idle        CPU usage of idle nodes
 *   compare     this build compared with another build
 *   restart     memory and crash recovery time of one node with many keys
 *   large       writes, cold reads and a restart of one node with far more data than memory, beside Kvrocks
 *   replace     time to re-replicate after one of three nodes loses its disk, and client latency meanwhile
 *   backup      time and memory of export and import, compared with Redis' RDB files
 *   import      CPU time of importing, copying and verifying many small keys
 *   archive     lag, cost and memory of continuous backup, and the time of a restore
 *   expiry      client latency while many keys expire in the same second
 *   log         the write-ahead log compared with raw writes
 *   store       the storage layer: loading, updates, misses, restart and memory
 *   peer        the transport between nodes
 *   client      client libraries on one cluster: @sherd/client, ioredis and node-redis
 *   connection  connection handling alone, with a fake node that replies immediately
 *   raft-core   the Raft library alone
 */
const PROGRAMS: Readonly<Record<string, string>> = {
  published: "./published/main.js",
  scale: "./scale/main.js",
  cluster: "./cluster/main.js",
  redis: "./redis/main.js",
  "cross-shard": "./cross-shard/main.js",
  json: "./json.js",
  "json-edits": "./json-edits.js",
  keys: "./keys.js",
  idle: "./idle.js",
  compare: "./cluster/compare.js",
  restart: "./restart/main.js",
  large: "./large/main.js",
  replace: "./replace/main.js",
  backup: "./backup/main.js",
  import: "./import/main.js",
  archive: "./archive/main.js",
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
