import { ByteWriter, LEVEL_FIRST, type Level } from "../base/index.ts";
import { alike, type CommandSpec } from "../command/index.ts";
import { Opcode } from "./entry.ts";

function internal(name: string, opcode: number, keys: 0 | 1 = 0, level: Level = LEVEL_FIRST): CommandSpec {
  const positions = { first: keys, last: keys, step: keys };
  return alike({
    name,
    opcode,
    arity: -1,
    flags: ["write"],
    level,
    keys: positions,
    since: "",
    family: "internal",
    summary: "",
  });
}

/** Commands that nodes put into entries and send each other, never clients. */
export const SESSION_OPEN: CommandSpec = internal("session.open", Opcode.sessionOpen);
/** Of a client's own. */
export const CLIENT_SESSION_OPEN: CommandSpec = internal("client-session.open", Opcode.sessionOpen, 0, 2);
export const CLIENT_SESSION_CLOSE: CommandSpec = internal("client-session.close", Opcode.sessionClose, 0, 2);
export const REFUSE: CommandSpec = internal("refuse", Opcode.refuse);
export const ANNOUNCE: CommandSpec = internal("announce", Opcode.announce);
export const USERS: CommandSpec = internal("users", Opcode.users);
export const MEMBERS: CommandSpec = internal("members", Opcode.members, 0, 2);
export const MAP_VERSION: CommandSpec = alike({ ...internal("map.version", Opcode.mapVersion), flags: ["readonly"] });
export const TIME: CommandSpec = internal("time.entry", Opcode.time);
export const END: CommandSpec = internal("key.end", Opcode.end, 1);
export const END_MEMBERS: CommandSpec = internal("members.end", Opcode.endMembers, 1, 2);
export const RAISE_LEVEL: CommandSpec = internal("level.raise", Opcode.level);
export const CLEAR_PAGES: CommandSpec = internal("pages.clear", Opcode.clearPages);
export const SWAP: CommandSpec = internal("swap", Opcode.swap, 0, 2);
export const FLUSH: CommandSpec = internal("flush", Opcode.flush);

/** Behind the key of END_MEMBERS. */
export function encodeMembersMax(members: number): Uint8Array {
  const out = new ByteWriter(4);
  out.u32(members);
  return out.copy();
}

/** Whether an entry may hold it, and the machine itself runs it. */
export const isInternal = (opcode: number): boolean =>
  opcode === Opcode.sessionOpen ||
  opcode === Opcode.sessionClose ||
  opcode === Opcode.time ||
  opcode === Opcode.level ||
  opcode === Opcode.clearPages ||
  opcode === Opcode.refuse ||
  opcode === Opcode.end ||
  opcode === Opcode.endMembers ||
  opcode === Opcode.swap ||
  opcode === Opcode.flush;
