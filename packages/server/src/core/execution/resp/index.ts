/**
 * resp: the Redis protocol. This folder parses requests and encodes replies.
 *
 * Invariants
 * - For any input, split into chunks in any way, the parser returns a command, reports an error, or waits for more.
 * - The memory that a client can make the parser hold is bounded: one command, its arguments, and the partial input of
 *   all clients.
 * - Large values are never copied on their way out.
 *
 * It does not: know about clients, sockets, or the meaning of commands.
 */

export { splitInline } from "./inline.ts";
export { ReplyStream } from "./reply-stream.ts";
export { ReplyWriter, type RespVersion } from "./reply-writer.ts";
export {
  type AuthState,
  INLINE_BYTES_MAX,
  INPUT_BYTES_EXEMPT,
  type InputBudget,
  type LimitsSource,
  Parsed,
  RequestParser,
} from "./request-parser.ts";
