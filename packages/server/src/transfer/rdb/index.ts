/**
 * rdb: the files of Redis and Valkey. It converts between RDB (`core/rdb`) and the records of `data`, and finds the
 * commands in an append-only file.
 *
 * Invariants
 * - A file of any size is read and written in bounded memory, except for the consumer groups of one stream.
 * - A key is delivered or named as unsupported. A file that would lack a key or a TTL is never finished.
 *
 * It does not talk to a store. `replay` applies the commands.
 */
export { ByteStream } from "./byte-stream.ts";
export { CommandParser, InvalidCommand, type LoggedCommand } from "./command-parser.ts";
export { noContents, type RdbContents, type ReadOptions, readRdb } from "./read-rdb.ts";
export {
  isAppendOnlyDirectory,
  isRedisFile,
  openAppendOnlyDirectory,
  openRedisFile,
  type RedisInput,
  warningAboutPart,
} from "./redis-input.ts";
export { ValueCollector } from "./to-value.ts";
export { rdbFormat } from "./write-rdb.ts";
