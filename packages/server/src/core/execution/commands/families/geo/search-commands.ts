import { stores } from "../../machinery/events/rules.ts";
import { toCheck } from "../../machinery/runtime/abort.ts";
import { alwaysInSteps, type StepFields } from "../../machinery/runtime/steps.ts";
import { defineCommands, type KeyLayout, type ShardCommand } from "../../machinery/spec/define.ts";
import { type CommandSpec, ONE_KEY, TWO_KEYS } from "../../types.ts";
import { withTemporaryMemoryInSteps } from "../collections/budget.ts";
import { Query, type SearchCommand } from "./query.ts";
import { search } from "./search.ts";

const UNIT = "<M | KM | FT | MI>";
const ORDER = "[COUNT count [ANY]] [ASC | DESC]";
const DETAILS = "[WITHCOORD] [WITHDIST] [WITHHASH]";
const STORE = "[STORE key | STOREDIST key]";
/** The syntax shows the shortest valid form. A polygon takes the place of both the center and the shape. */
const PLACE =
  `<FROMMEMBER member | FROMLONLAT longitude latitude> <BYRADIUS radius ${UNIT} | BYBOX width height ${UNIT} | ` +
  "BYPOLYGON numvertices longitude latitude [longitude latitude ...]>";

const searching = (
  name: SearchCommand,
): Pick<ShardCommand, "name" | "complexity" | "level" | "check"> & StepFields => ({
  name,
  complexity: "O(log N + M) for a set of N members, of which M are in the geohash cells that cover the area",
  level: 3,
  check: toCheck((args) => new Query(name, args)),
  ...alwaysInSteps((context, slot, args) =>
    withTemporaryMemoryInSteps(context, search(context, slot, new Query(name, args))),
  ),
});

const READS: KeyLayout & Pick<ShardCommand, "flags" | "keyUses" | "replies"> = {
  flags: ["readonly"],
  keys: ONE_KEY,
  keyUses: ["RO access"],
  replies: ["array"],
};

/** `from` is the position of the first option. */
const mayStore = (name: SearchCommand, from: number): typeof READS & Pick<ShardCommand, "events"> => ({
  flags: ["write", "denyoom"],
  keys: ONE_KEY,
  keysIn(args) {
    const { source, target } = new Query(name, args);
    return target === undefined ? [source] : [source, target];
  },
  keySpecs: [
    { use: "RO access", at: 1 },
    { use: "OW update", afterWord: "STORE", from },
    { use: "OW update", afterWord: "STOREDIST", from },
  ],
  keyUses: ["RO access", "OW update"],
  replies: ["array", "integer"],
  events: stores("georadiusstore"),
});

/** Commands that find the members of a geospatial index within an area. */
export const geoSearchCommands: readonly CommandSpec[] = defineCommands("geo", [
  {
    ...searching("geosearch"),
    syntax: `GEOSEARCH key ${PLACE} ${ORDER} ${DETAILS}`,
    summary: "Returns the members within a circle, a box or a polygon. With BYPOLYGON, omit FROMMEMBER and FROMLONLAT.",
    since: "6.2.0",
    duration: "long",
    opcode: 487,
    arity: -7,
    ...READS,
  },
  {
    ...searching("geosearchstore"),
    syntax: `GEOSEARCHSTORE destination source ${PLACE} ${ORDER} [STOREDIST]`,
    summary:
      "Works like GEOSEARCH, but stores the members in a sorted set. With STOREDIST, their scores are the distances.",
    since: "6.2.0",
    duration: "long",
    opcode: 488,
    arity: -8,
    flags: ["write", "denyoom"],
    keys: TWO_KEYS,
    keyUses: ["OW update", "RO access"],
    replies: ["integer"],
    events: stores("geosearchstore"),
  },
  {
    ...searching("georadius"),
    syntax: `GEORADIUS key longitude latitude radius ${UNIT} ${DETAILS} ${ORDER} ${STORE}`,
    summary:
      "Returns or stores the members within a distance of a position. It is replicated like a write even without " +
      "STORE, so prefer GEOSEARCH for reading.",
    since: "3.2.0",
    duration: "long",
    opcode: 489,
    arity: -6,
    ...mayStore("georadius", 6),
  },
  {
    ...searching("georadius_ro"),
    syntax: `GEORADIUS_RO key longitude latitude radius ${UNIT} ${DETAILS} ${ORDER}`,
    summary: "Works like GEORADIUS, but only reads.",
    since: "3.2.10",
    duration: "long",
    opcode: 490,
    arity: -6,
    ...READS,
  },
  {
    ...searching("georadiusbymember"),
    syntax: `GEORADIUSBYMEMBER key member radius ${UNIT} ${DETAILS} ${ORDER} ${STORE}`,
    summary:
      "Returns or stores the members within a distance of a member. It is replicated like a write even without " +
      "STORE, so prefer GEOSEARCH for reading.",
    since: "3.2.0",
    duration: "long",
    opcode: 491,
    arity: -5,
    ...mayStore("georadiusbymember", 5),
  },
  {
    ...searching("georadiusbymember_ro"),
    syntax: `GEORADIUSBYMEMBER_RO key member radius ${UNIT} ${DETAILS} ${ORDER}`,
    summary: "Works like GEORADIUSBYMEMBER, but only reads.",
    since: "3.2.10",
    duration: "long",
    opcode: 492,
    arity: -5,
    ...READS,
  },
]);
