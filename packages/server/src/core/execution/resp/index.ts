/**
 * resp: the Redis protocol. This folder parses requests and encodes replies.
 *
 * Invariants
 * - For any input, split into chunks in any way, the parser returns a command, reports an error, or waits for more.
 * - The parser's memory is bounded. There are limits on each argument, on each command, and on the partially received
 *   commands of all clients together.
 * - `ReplyWriter` passes large values to the socket without copying them.
 *
 * It does not: know about clients, sockets, or the meaning of commands.
 */

export { splitInline } from "./inline.ts";
export {
  type AuthState,
  INLINE_BYTES_MAX,
  INPUT_BYTES_EXEMPT,
  type InputBudget,
  type LimitsSource,
  OPEN_SENTINEL_ARGS_MAX,
} from "./input-limits.ts";
export { ReplyStream } from "./reply-stream.ts";
export { ReplyWriter, type RespVersion } from "./reply-writer.ts";
export { Parsed, RequestParser } from "./request-parser.ts";
export { sendChunks } from "./send-chunks.ts";
