import type { CommandSpec } from "./types.ts";

const made: WeakSet<CommandSpec> = new WeakSet();

/**
 * The same command with all fields that any has, in one order; itself if it is so. The way of each request reads a dozen of them, and V8 has to
 * search for each once objects of more than four shapes have come by.
 */
export function alike(spec: CommandSpec): CommandSpec {
  if (made.has(spec)) return spec;
  const whole = {
    name: spec.name,
    opcode: spec.opcode,
    level: spec.level,
    levelWith: spec.levelWith,
    arity: spec.arity,
    flags: spec.flags,
    keys: spec.keys,
    keysIn: spec.keysIn,
    keyCount: spec.keyCount,
    shownFlags: spec.shownFlags,
    hidesKeys: spec.hidesKeys,
    commandsIn: spec.commandsIn,
    channels: spec.channels,
    since: spec.since,
    family: spec.family,
    summary: spec.summary,
    details: spec.details,
    keyWord: spec.keyWord,
    blocks: spec.blocks,
    tips: spec.tips,
    subcommands: spec.subcommands,
    waits: spec.waits,
    check: spec.check,
    checkFromLevel3: spec.checkFromLevel3,
    run: spec.run,
    isReplyOwn: spec.isReplyOwn,
    isOnMembers: spec.isOnMembers,
  } satisfies Record<keyof CommandSpec, unknown> as CommandSpec;
  made.add(whole);
  return whole;
}
