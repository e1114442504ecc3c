/**
 * wire: commands, replies, and the connections to nodes that carry them. Both stay in their encoded form, so a client
 * gets the node's own bytes.
 *
 * It does not: repeat anything, or know which command a reply belongs to.
 */

export { Command, type CommandKind, commandOf, REFUSED_BYTES, refusedCommand } from "./command.ts";
export {
  bulkOf,
  causeOf,
  elementsOf,
  errorFrame,
  errorKindOf,
  type Frame,
  isError,
  isFullNode,
  isNil,
  isOwnError,
  isRetryable,
  jsonOf,
  lineOf,
  startsWith,
} from "./frames.ts";
export { type Address, addressText, Link, type LinkHandler } from "./link.ts";
export type { Endpoint } from "./sentinel.ts";
export { newToken } from "./token.ts";
