/**
 * protocol: hash slots and RESP, on which client and server must agree exactly.
 *
 * Invariants
 * - The code is deterministic: it uses no I/O, no clock, and no platform API except the text codecs.
 * - Memory use grows with the bytes received, never with the length that a header declares.
 *
 * This folder does not open connections (see `../`) or interpret commands (see the server's `core/execution/commands`).
 */
export { encodeCommand } from "./encode.ts";
export { RespError, RespMap, RespProtocolError, RespPush, RespReplyParser, type RespValue } from "./reply.ts";
export { shareClasses } from "./shared-classes.ts";
export { keySlot, textSlot } from "./slot.ts";
export { CommandWriter } from "./writer.ts";
