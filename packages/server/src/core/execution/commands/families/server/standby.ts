import { ByteReader, ByteWriter } from "../../../../base/index.ts";
import { err, errorReply, SYNTAX_ERROR } from "../../machinery/replies/errors.ts";
import { array, integer } from "../../machinery/replies/replies.ts";
import type { WriteFence } from "../../machinery/runtime/row-access.ts";
import { defineCommands, defineInternalCommand, helpCommand } from "../../machinery/spec/define.ts";
import { type CommandSpec, NO_KEYS } from "../../types.ts";

const OWN = { since: "", flags: ["admin", "noscript"] } as const;

export const standbyCommands: readonly CommandSpec[] = defineCommands("server", [
  {
    name: "sherd.standby",
    syntax: "SHERD.STANDBY subcommand [argument ...]",
    summary: "Used by `sherd restore --follow` and `--promote`.",
    since: "",
    arity: -2,
    flags: [],
    subcommands: [
      {
        ...OWN,
        name: "sherd.standby|begin",
        syntax: "SHERD.STANDBY BEGIN",
        summary: "Makes the cluster a read-only standby, and lifts a fence.",
        arity: 2,
        repliesAsync: true,
      },
      {
        ...OWN,
        name: "sherd.standby|demote",
        syntax: "SHERD.STANDBY DEMOTE [DRYRUN] [NODES host port [host port ...]]",
        summary:
          "Makes a read-only cluster close its clients' connections and report a replica's role. Its sentinels then name the given nodes of the other site, at most 16. DRYRUN checks only the arguments and the format level.",
        arity: -2,
        repliesAsync: true,
      },
      {
        ...OWN,
        name: "sherd.standby|fence",
        syntax: "SHERD.STANDBY FENCE",
        summary: "Sets `read-only`, and returns each shard with a log index after which it refuses all writes.",
        arity: 2,
        repliesAsync: true,
      },
      helpCommand("sherd.standby", ""),
      {
        ...OWN,
        name: "sherd.standby|report",
        syntax: "SHERD.STANDBY REPORT unix-time-milliseconds [DOUBTFUL]",
        summary: "Reports the time of the standby's data. After 0, reads fail with LOADING.",
        arity: -3,
        repliesAsync: true,
      },
      {
        ...OWN,
        name: "sherd.standby|writer",
        syntax: "SHERD.STANDBY WRITER",
        summary: "Exempts this connection from `read-only` and LOADING, but not from a fence.",
        arity: 2,
      },
    ],
  },
]);

const FENCE_BYTES = 9;
const FENCED = 1;
const STANDBY = 2;

export function encodeFence({ version, isFenced, isStandby }: WriteFence): Uint8Array {
  const out = new ByteWriter(FENCE_BYTES);
  out.u64(version);
  out.u8((isFenced ? FENCED : 0) | (isStandby === true ? STANDBY : 0));
  return out.copy();
}

export function readFence(input: ByteReader): WriteFence {
  const [version, flags] = [input.u64(), input.u8()];
  return { version, isFenced: (flags & FENCED) !== 0, isStandby: (flags & STANDBY) !== 0 };
}

const NOT_ON_SHARD = err("only the coordinator fences shards");
const OVERTAKEN = errorReply("CONFLICT", "Another client has changed `read-only` in the meantime");

/** Sets or lifts the fence of all shards, and replies with their groups. It runs on the coordinator. */
export const SET_FENCE: CommandSpec = defineInternalCommand({
  name: "fence.set",
  opcode: 693,
  level: 6,
  arity: 2,
  flags: ["write", "noscript"],
  keys: NO_KEYS,
  check: ([bytes]) => (bytes?.length === FENCE_BYTES ? undefined : SYNTAX_ERROR),
  run({ fencing }, _slot, [bytes]) {
    if (fencing === undefined) return NOT_ON_SHARD;
    const wanted = readFence(new ByteReader(bytes as Uint8Array));
    const { fence = wanted } = fencing;
    const newest = fence.version > wanted.version ? fence : wanted;
    return newest.isFenced === wanted.isFenced ? array(fencing.setFence(newest).map(integer)) : OVERTAKEN;
  },
});
