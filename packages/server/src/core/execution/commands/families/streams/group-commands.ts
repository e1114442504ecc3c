import { latin1 } from "../../../../base/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { emits, NOTED } from "../../machinery/events/rules.ts";
import { err, errorReply, quoted, wrongForm } from "../../machinery/replies/errors.ts";
import { integer } from "../../machinery/replies/replies.ts";
import { ReplyError, toCheck } from "../../machinery/runtime/abort.ts";
import { defineCommand, helpCommand } from "../../machinery/spec/define.ts";
import { type CommandSpec, type Handler, OK, ONE, type Reply, SUBCOMMAND_KEY, ZERO } from "../../types.ts";
import { arg } from "../collections/arguments.ts";
import { parseInteger, parseIntegerAtLeast } from "../collections/members.ts";
import { Group } from "./groups.ts";
import { type EntryId, parseAnyId, parseId } from "./id.ts";
import { Stream } from "./stream.ts";

/** The arguments, starting with the name of the subcommand. */
type Args = readonly Uint8Array[];

const NO_KEY = err(
  "The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM option to create an empty stream automatically.",
);
export const BUSY: Reply = errorReply("BUSYGROUP", "Consumer Group name already exists");
const READ_NEGATIVE = err("value for ENTRIESREAD must be positive or -1");

export const noGroupOf = (key: Uint8Array, group: Uint8Array): Reply =>
  errorReply("NOGROUP", `No such consumer group '${quoted(group)}' for key name '${quoted(key)}'`);

const wrong = (args: Args): ReplyError => new ReplyError(wrongForm("XGROUP", quoted(arg(args, 0))));

interface GroupOptions {
  readonly createsStream: boolean;
  /** The value of ENTRIESREAD, or undefined if it is unknown. */
  readonly read: number | undefined;
}

/** Parses the options of XGROUP CREATE and XGROUP SETID. */
function groupOptions(args: Args, acceptsMkstream: boolean): GroupOptions {
  let createsStream = false;
  let read: number | undefined;
  for (let at = 4; at < args.length; at += 1) {
    const option = word(arg(args, at));
    if (acceptsMkstream && option === "mkstream") createsStream = true;
    else if (option === "entriesread" && at + 1 < args.length) {
      at += 1;
      const given = parseInteger(arg(args, at));
      read = given === -1 ? undefined : parseIntegerAtLeast(arg(args, at), 0, READ_NEGATIVE);
    } else throw wrong(args);
  }
  return { createsStream, read };
}

/** Parses a group's last delivered ID. `$` means the last ID of the stream. */
export const lastDeliveredId = (
  text: Uint8Array,
  stream: Pick<Stream, "lastId">,
  parse: (text: Uint8Array) => EntryId,
): EntryId => (text.length === 1 && latin1(text) === "$" ? stream.lastId : parse(text));

type RunInGroup = (stream: Stream, group: Group, args: Args, nowMs: number) => Reply;

/** Returns a handler that runs `run` on a group, which must exist, and then saves the stream. */
const inGroup =
  (run: RunInGroup): Handler =>
  (context, slot, args) => {
    const stream = Stream.find(context, slot, arg(args, 1));
    if (stream === undefined) throw new ReplyError(NO_KEY);
    const group = Group.find(stream, arg(args, 2));
    if (group === undefined) throw new ReplyError(noGroupOf(arg(args, 1), arg(args, 2)));
    const reply = run(stream, group, args, context.nowMs);
    stream.save();
    return reply;
  };

const create: Handler = (context, slot, args) => {
  const { createsStream, read } = groupOptions(args, true);
  const stream = Stream.open(context, slot, arg(args, 1));
  if (stream.collection.row === null && !createsStream) throw new ReplyError(NO_KEY);
  const id = lastDeliveredId(arg(args, 3), stream, parseId);
  if (Group.find(stream, arg(args, 2)) !== undefined) return BUSY;
  Group.create(stream, arg(args, 2), id, read);
  stream.save();
  return OK;
};

const setId: RunInGroup = (stream, group, args) => {
  group.read = groupOptions(args, false).read;
  group.lastId = lastDeliveredId(arg(args, 3), stream, parseAnyId);
  group.save();
  return OK;
};

const destroy: Handler = (context, slot, args) => {
  const stream = Stream.find(context, slot, arg(args, 1));
  if (stream === undefined) throw new ReplyError(NO_KEY);
  const group = Group.find(stream, arg(args, 2));
  if (group === undefined) return ZERO;
  group.destroy(stream);
  stream.save();
  return ONE;
};

const createConsumer: RunInGroup = (stream, group, args, nowMs) => {
  if (group.consumer(arg(args, 3)) !== undefined) return ZERO;
  group.createConsumer(stream, arg(args, 3), nowMs);
  return ONE;
};

const deleteConsumer: RunInGroup = (stream, group, args) => {
  const consumer = group.consumer(arg(args, 3));
  if (consumer !== undefined) stream.collection.noteEvent("xgroup-delconsumer");
  return consumer === undefined ? ZERO : integer(group.deleteConsumer(stream, consumer));
};

export const groupContainer: CommandSpec = defineCommand("stream", {
  name: "xgroup",
  syntax: "XGROUP subcommand [argument ...]",
  summary: "Manages consumer groups.",
  since: "5.0.0",
  arity: -2,
  flags: [],
  subcommands: [
    {
      name: "xgroup|create",
      syntax: "XGROUP CREATE key group <id | $> [MKSTREAM] [ENTRIESREAD entries-read]",
      summary: "Creates a consumer group that starts after an ID. MKSTREAM creates the stream if needed.",
      since: "5.0.0",
      complexity: "O(log N) for N pending entries",
      duration: "short",
      opcode: 462,
      level: 2,
      arity: -5,
      flags: ["write", "denyoom"],
      keys: SUBCOMMAND_KEY,
      keyUses: ["RW insert"],
      replies: ["simple"],
      events: emits("xgroup-create"),
      check: toCheck((args) => groupOptions(args, true)),
      run: create,
    },
    {
      name: "xgroup|createconsumer",
      syntax: "XGROUP CREATECONSUMER key group consumer",
      summary: "Creates a consumer in a group. XREADGROUP also creates consumers as needed.",
      since: "6.2.0",
      complexity: "O(log N) for N pending entries",
      duration: "short",
      opcode: 463,
      level: 2,
      arity: 5,
      flags: ["write", "denyoom"],
      keys: SUBCOMMAND_KEY,
      keyUses: ["RW insert"],
      replies: ["integer"],
      events: NOTED,
      run: inGroup(createConsumer),
    },
    {
      name: "xgroup|delconsumer",
      syntax: "XGROUP DELCONSUMER key group consumer",
      summary: "Deletes a consumer and returns the number of pending entries that were discarded with it.",
      since: "5.0.0",
      complexity: "O(M log N) if the consumer has M of the group's N pending entries",
      duration: "long",
      opcode: 464,
      level: 2,
      arity: 5,
      flags: ["write"],
      keys: SUBCOMMAND_KEY,
      keyUses: ["RW delete"],
      replies: ["integer"],
      events: NOTED,
      run: inGroup(deleteConsumer),
    },
    {
      name: "xgroup|destroy",
      syntax: "XGROUP DESTROY key group",
      summary: "Deletes a consumer group. Its state is freed in the background.",
      since: "5.0.0",
      complexity: "O(log N) for N pending entries",
      duration: "short",
      opcode: 465,
      level: 2,
      arity: 4,
      flags: ["write"],
      keys: SUBCOMMAND_KEY,
      keyUses: ["RW delete"],
      replies: ["integer"],
      events: emits("xgroup-destroy"),
      run: destroy,
    },
    {
      name: "xgroup|setid",
      syntax: "XGROUP SETID key group <id | $> [ENTRIESREAD entries-read]",
      summary: "Sets the last delivered ID of a consumer group.",
      since: "5.0.0",
      complexity: "O(log N) for N pending entries",
      duration: "short",
      opcode: 466,
      level: 2,
      arity: -5,
      flags: ["write"],
      keys: SUBCOMMAND_KEY,
      keyUses: ["RW update"],
      replies: ["simple"],
      events: emits("xgroup-setid"),
      check: toCheck((args) => groupOptions(args, false)),
      run: inGroup(setId),
    },
    helpCommand("xgroup", "5.0.0"),
  ],
});
