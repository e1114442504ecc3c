import type { CommandGenerator } from "./command-generator.ts";

type Arguments = (draw: CommandGenerator) => readonly string[];

/** A time beyond all clocks of a run. Once a stream has such an entry, its later ids are predictable. */
const THEN = "9000000000000";
const ENTRIES = 200;

const id = (draw: CommandGenerator): string => `${THEN}-${draw.below(ENTRIES)}`;
const ids = (draw: CommandGenerator): string[] =>
  Array.from({ length: 1 + draw.below(draw.one("few", "many") === "few" ? 2 : 60) }, () => id(draw));
const from = (draw: CommandGenerator): string => draw.one("-", id(draw), `(${id(draw)}`);
const to = (draw: CommandGenerator): string => draw.one("+", id(draw));
const count = (draw: CommandGenerator): readonly string[] => draw.maybe(["count", "3"], ["count", "50"]);
const wait = (draw: CommandGenerator): readonly string[] => draw.maybe(["block", "50"], ["block", "400"]);

const group = (draw: CommandGenerator): string => draw.one("g", "h");
const consumer = (draw: CommandGenerator): string => draw.one("c1", "c2", "c3");
const keyAndGroup = (draw: CommandGenerator): string[] => [draw.key(), group(draw)];
const keyAndConsumer: Arguments = (draw) => [...keyAndGroup(draw), consumer(draw)];

/** Returns the STREAMS clause: the keys, and an id for each. */
function streams(draw: CommandGenerator, ...behind: readonly string[]): string[] {
  const keys = draw.keys();
  return ["streams", ...keys, ...keys.map(() => draw.one(...behind, id(draw)))];
}

const fields = (draw: CommandGenerator): string[] => [draw.one("field", "other"), draw.value()];
const trimming = (draw: CommandGenerator): string[] =>
  draw.one("maxlen", "minid") === "maxlen"
    ? ["maxlen", ...draw.maybe(["~"]), draw.one("0", "20", "150")]
    : ["minid", ...draw.maybe(["~"]), id(draw)];

const policy = (draw: CommandGenerator): readonly string[] => draw.maybe(["delref"], ["acked"]);
function deletion(draw: CommandGenerator): string[] {
  const given = ids(draw);
  return [...policy(draw), "ids", String(given.length), ...given];
}

/** The argument generators of the stream commands. */
export const STREAM_ARGUMENTS: Readonly<Record<string, Arguments>> = {
  xack: (draw) => [...keyAndGroup(draw), ...ids(draw)],
  xackdel: (draw) => [...keyAndGroup(draw), ...deletion(draw)],
  xadd: (draw) => [
    draw.key(),
    ...(draw.below(4) === 0 ? [...trimming(draw), ...policy(draw)] : []),
    draw.one("*", `${THEN}-*`),
    ...fields(draw),
  ],
  xautoclaim: (draw) => [...keyAndConsumer(draw), draw.one("0", "500"), from(draw), ...count(draw)],
  xclaim: (draw) => [
    ...keyAndConsumer(draw),
    draw.one("0", "500"),
    ...ids(draw),
    ...draw.maybe(["force"], ["justid"], ["idle", "1000"], ["retrycount", "5", "force"]),
  ],
  xdel: (draw) => [draw.key(), ...ids(draw)],
  xdelex: (draw) => [draw.key(), ...deletion(draw)],
  "xgroup|create": (draw) => [...keyAndGroup(draw), draw.one("0", "$", id(draw)), ...draw.maybe(["mkstream"])],
  "xgroup|createconsumer": keyAndConsumer,
  "xgroup|delconsumer": keyAndConsumer,
  "xgroup|destroy": keyAndGroup,
  "xgroup|setid": (draw) => [...keyAndGroup(draw), draw.one("0", "$", id(draw))],
  "xinfo|consumers": keyAndGroup,
  "xinfo|stream": (draw) => [draw.key(), ...draw.maybe(["full"], ["full", "count", "0"])],
  xpending: (draw) => [...keyAndGroup(draw), ...draw.maybe(["-", "+", "50"], [id(draw), "+", "5", consumer(draw)])],
  xrange: (draw) => [draw.key(), from(draw), to(draw), ...count(draw)],
  xread: (draw) => [...count(draw), ...wait(draw), ...streams(draw, "0", "$", "+")],
  xreadgroup: (draw) => [
    "group",
    group(draw),
    consumer(draw),
    ...count(draw),
    ...wait(draw),
    ...draw.maybe(["noack"], ["claim", "0"], ["claim", "300"], ["noack", "claim", "50"]),
    ...streams(draw, ">", ">", "0"),
  ],
  xrevrange: (draw) => [draw.key(), to(draw), from(draw), ...count(draw)],
  xsetid: (draw) => [draw.key(), `${THEN}-${ENTRIES}`],
  xtrim: (draw) => [draw.key(), ...trimming(draw), ...policy(draw)],
};
