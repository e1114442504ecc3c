/** The commands that describe values: their types, members, structure and size. */

import { Children, type Match, numberAt, type Range, stringAt, typeAt } from "../../../../json/index.ts";
import { array, bulk, bulkText, byProtocol, integer } from "../../machinery/replies/replies.ts";
import { defineCommands, helpCommand } from "../../machinery/spec/define.ts";
import { type CommandSpec, NIL, type Reply, ZERO } from "../../types.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { checkForm, READ } from "./declare.ts";
import { type Args, type JsonKey, onKey } from "./document.ts";
import { chargeScan, ITEM_WORK_BYTES, readMatches, scanned } from "./matches.ts";
import { numberReply } from "./scalars.ts";

const simple = (text: string): Reply => ({ type: "simple", text });

/** The string is copied, because a view would keep the whole document in memory. */
const stringReply = (text: Uint8Array, at: number): Reply => bulk(stringAt(text, at).slice());

function types(key: JsonKey, args: Args): Reply {
  const read = (match: Match): Reply => bulkText(key.text.typeOf(match));
  const names = readMatches(key, args[1], { withoutKey: () => NIL, withoutMatch: NIL, read });
  const reply = byProtocol(names, array([names]));
  new ReplyItems(key.context).add(reply);
  return reply;
}

function memberNames(key: JsonKey, match: Match): Reply {
  const names = new ReplyItems(key.context);
  const text = scanned(key, match);
  for (const children = new Children(text, 0); children.next(); ) {
    key.charge(ITEM_WORK_BYTES);
    names.add(stringReply(text, children.memberStart));
  }
  return array(names.items);
}

/** Converts a value to nested replies. `all` receives a reply for each part, and thus enforces the limits early. */
function structureOf(key: JsonKey, text: Uint8Array, value: Range, all: ReplyItems): Reply {
  const counted = (reply: Reply): Reply => {
    key.charge(ITEM_WORK_BYTES);
    all.add(reply);
    return reply;
  };
  const type = typeAt(text, value.start);
  switch (type) {
    case "null":
      return counted(NIL);
    case "boolean":
      return counted(simple(String(value.end - value.start === "true".length)));
    case "integer":
    case "number":
      return counted(numberReply(numberAt(text, value.start)));
    case "string":
      chargeScan(key, value);
      return counted(stringReply(text, value.start));
    case "array":
    case "object": {
      const items: Reply[] = [];
      const reply = counted(array(items));
      items.push(counted(simple(type === "array" ? "[" : "{")));
      chargeScan(key, value);
      for (const children = new Children(text, value.start); children.next(); ) {
        if (type === "object") items.push(counted(stringReply(text, children.memberStart)));
        items.push(structureOf(key, text, children, all));
      }
      return reply;
    }
  }
}

function structures(key: JsonKey, args: Args): Reply {
  const all = new ReplyItems(key.context);
  const read = (match: Match): Reply =>
    structureOf(key, key.text.view(match), { start: 0, end: match.end - match.start }, all);
  return readMatches(key, args[1], { withoutKey: () => NIL, read });
}

const sizes = (key: JsonKey, args: Args): Reply =>
  readMatches(key, args[2], {
    withoutKey: ({ isLegacy }) => (isLegacy ? ZERO : array([])),
    read: ({ start, end }) => integer(end - start),
  });

export const jsonInspectCommands: readonly CommandSpec[] = defineCommands("json", [
  {
    ...READ,
    name: "json.type",
    syntax: "JSON.TYPE key [path]",
    summary: "Returns the types of the matching values: null, boolean, integer, number, string, array or object.",
    opcode: 669,
    arity: -2,
    replies: ["byProtocol"],
    check: checkForm("json.type", 2),
    run: onKey(types),
  },
  {
    ...READ,
    name: "json.objkeys",
    syntax: "JSON.OBJKEYS key [path]",
    summary: "Returns the names of the members of the matching objects.",
    opcode: 670,
    arity: -2,
    replies: ["array", "nil"],
    check: checkForm("json.objkeys", 2),
    run: onKey((key, args) =>
      readMatches(key, args[1], { type: "object", withoutMatch: NIL, read: (match) => memberNames(key, match) }),
    ),
  },
  {
    ...READ,
    name: "json.objlen",
    syntax: "JSON.OBJLEN key [path]",
    summary: "Returns the number of members of each matching object.",
    opcode: 671,
    arity: -2,
    replies: ["array", "integer", "nil"],
    check: checkForm("json.objlen", 2),
    run: onKey((key, args) =>
      readMatches(key, args[1], {
        type: "object",
        withoutMatch: NIL,
        read: (match) => integer(key.text.countChildren(match)),
      }),
    ),
  },
  {
    ...READ,
    name: "json.resp",
    syntax: "JSON.RESP key [path]",
    summary: "Returns the matching values as nested replies. An array or object starts with its opening bracket.",
    opcode: 672,
    arity: -2,
    replies: ["array", "bulk", "simple", "integer", "bigNumber", "double", "nil"],
    check: checkForm("json.resp", 2),
    run: onKey(structures),
  },
  {
    name: "json.debug",
    syntax: "JSON.DEBUG subcommand [argument ...]",
    summary: "Inspects how documents are stored.",
    since: READ.since,
    arity: -2,
    flags: [],
    subcommands: [
      helpCommand("json.debug", READ.since),
      {
        ...READ,
        name: "json.debug|memory",
        syntax: "JSON.DEBUG MEMORY key [path]",
        summary: "Returns the stored sizes of the matching values in bytes.",
        opcode: 673,
        arity: -3,
        keys: { first: 2, last: 2, step: 1 },
        replies: ["array", "integer"],
        check: checkForm("json.debug|memory", 3),
        run: onKey(sizes, 1),
      },
    ],
  },
]);
