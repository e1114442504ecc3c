import { latin1Bytes, type Slot } from "../../../../base/index.ts";
import { distanceBetween, geohashOf, type Position, positionOfScore, scoreOfPosition } from "../../../../geo/index.ts";
import { word } from "../../machinery/arguments/keywords.ts";
import { emits } from "../../machinery/events/rules.ts";
import { array, bulkText } from "../../machinery/replies/replies.ts";
import { toCheck } from "../../machinery/runtime/abort.ts";
import { stepElementsOf } from "../../machinery/runtime/steps.ts";
import { defineCommands } from "../../machinery/spec/define.ts";
import {
  type CommandContext,
  type CommandSpec,
  type Handler,
  NIL,
  NIL_ARRAY,
  ONE_KEY,
  type Reply,
} from "../../types.ts";
import { arg, throwSyntaxError } from "../collections/arguments.ts";
import { forEachWithPrefetch } from "../collections/for-each-with-prefetch.ts";
import { ReplyItems } from "../collections/reply-items.ts";
import { addToSortedSet, addToSortedSetInSteps } from "../sorted-sets/sorted-set-basic.ts";
import { fastPath } from "../sorted-sets/sorted-set-editor.ts";
import { distanceReply, parsePosition, parseUnit, positionReply } from "./notation.ts";

type Args = readonly Uint8Array[];

const ADD_OPTIONS: readonly string[] = ["nx", "xx", "ch"];

/** Translates the arguments of GEOADD into those of ZADD. */
function asZadd(args: Args): Args {
  let at = 1;
  while (at < args.length && ADD_OPTIONS.includes(word(arg(args, at)))) at += 1;
  const translated = args.slice(0, at);
  const options = translated.slice(1).map(word);
  if (at === args.length || (args.length - at) % 3 !== 0) throwSyntaxError();
  if (options.includes("nx") && options.includes("xx")) throwSyntaxError();
  for (; at < args.length; at += 3)
    translated.push(latin1Bytes(String(scoreOfPosition(parsePosition(args, at)))), arg(args, at + 2));
  return translated;
}

/** Calls `visit` with the position of each member, or with undefined for a member that does not exist. */
function eachPosition(
  context: CommandContext,
  slot: Slot,
  key: Uint8Array,
  members: Args,
  visit: (position: Position | undefined) => void,
): void {
  if (!fastPath.find(context, slot, key)) for (let left = members.length; left > 0; left -= 1) visit(undefined);
  else
    forEachWithPrefetch(fastPath, members, (member) =>
      visit(fastPath.seekMember(member) ? positionOfScore(fastPath.score) : undefined),
    );
}

const describeMembers =
  (describe: (position: Position) => Reply, missing: Reply): Handler =>
  (context, slot, args) => {
    const found = new ReplyItems(context);
    eachPosition(context, slot, arg(args, 0), args.slice(1), (position) =>
      found.add(position === undefined ? missing : describe(position)),
    );
    return array(found.items);
  };

function unitOfDistance(args: Args): number {
  if (args.length > 4) throwSyntaxError();
  return args.length === 4 ? parseUnit(arg(args, 3)) : 1;
}

function distance(context: CommandContext, slot: Slot, args: Args): Reply {
  const ends: (Position | undefined)[] = [];
  eachPosition(context, slot, arg(args, 0), args.slice(1, 3), (position) => ends.push(position));
  const [from, to] = ends;
  return from === undefined || to === undefined ? NIL : distanceReply(distanceBetween(from, to) / unitOfDistance(args));
}

/** Commands on single members of a geospatial index, which is a sorted set. */
export const geoPointCommands: readonly CommandSpec[] = defineCommands("geo", [
  {
    name: "geoadd",
    syntax: "GEOADD key [NX | XX] [CH] longitude latitude member [longitude latitude member ...]",
    summary: "Adds members with their positions to a sorted set, and returns how many are new.",
    since: "3.2.0",
    complexity: "O(M log N) for M given members in a set of N",
    duration: "short",
    opcode: 483,
    level: 3,
    arity: -5,
    flags: ["write", "denyoom"],
    keys: ONE_KEY,
    keyUses: ["RW update"],
    replies: ["integer"],
    events: emits("zadd"),
    check: toCheck(asZadd),
    run: (context, slot, args) => addToSortedSet(context, slot, asZadd(args)),
    inSteps(context, slot, args) {
      // Options may be repeated, so only the last arguments show that there are several members.
      const isLarge =
        args.length > 6 + 3 * stepElementsOf(context) && !ADD_OPTIONS.includes(word(arg(args, args.length - 6)));
      return isLarge ? addToSortedSetInSteps(context, slot, asZadd(args)) : undefined;
    },
  },
  {
    name: "geopos",
    syntax: "GEOPOS key [member ...]",
    summary: "Returns the longitude and latitude of members, with null for each missing member.",
    since: "3.2.0",
    complexity: "O(M log N) for M given members in a set of N",
    duration: "short",
    opcode: 484,
    level: 3,
    arity: -2,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    run: describeMembers(positionReply, NIL_ARRAY),
  },
  {
    name: "geohash",
    syntax: "GEOHASH key [member ...]",
    summary: "Returns the positions of members as geohash strings, with null for each missing member.",
    since: "3.2.0",
    complexity: "O(M log N) for M given members in a set of N",
    duration: "short",
    opcode: 485,
    level: 3,
    arity: -2,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["array"],
    run: describeMembers((position) => bulkText(geohashOf(position)), NIL),
  },
  {
    name: "geodist",
    syntax: "GEODIST key member1 member2 [M | KM | FT | MI]",
    summary: "Returns the distance between two members, or null if one is missing. The default unit is meters.",
    since: "3.2.0",
    complexity: "O(log N) for a set of N members",
    duration: "short",
    opcode: 486,
    level: 3,
    arity: -4,
    flags: ["readonly"],
    keys: ONE_KEY,
    keyUses: ["RO access"],
    replies: ["bulk", "nil"],
    check: toCheck(unitOfDistance),
    run: distance,
  },
]);
