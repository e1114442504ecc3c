import type { Words } from "./words.ts";

type Arguments = (words: Words) => readonly string[];

/** A time beyond all clocks of a run. Once a stream has such an entry, its later ids are predictable. */
const THEN = "9000000000000";
const ENTRIES = 200;

const id = (words: Words): string => `${THEN}-${words.below(ENTRIES)}`;
const ids = (words: Words): string[] =>
  Array.from({ length: 1 + words.below(words.one("few", "many") === "few" ? 2 : 60) }, () => id(words));
const from = (words: Words): string => words.one("-", id(words), `(${id(words)}`);
const to = (words: Words): string => words.one("+", id(words));
const count = (words: Words): readonly string[] => words.maybe(["count", "3"], ["count", "50"]);
const wait = (words: Words): readonly string[] => words.maybe(["block", "50"], ["block", "400"]);

const group = (words: Words): string => words.one("g", "h");
const consumer = (words: Words): string => words.one("c1", "c2", "c3");
const keyAndGroup = (words: Words): string[] => [words.key(), group(words)];
const keyAndConsumer: Arguments = (words) => [...keyAndGroup(words), consumer(words)];

/** Returns the STREAMS clause: the keys, and an id for each. */
function streams(words: Words, ...behind: readonly string[]): string[] {
  const keys = words.keys();
  return ["streams", ...keys, ...keys.map(() => words.one(...behind, id(words)))];
}

const fields = (words: Words): string[] => [words.one("field", "other"), words.value()];
const trimming = (words: Words): string[] =>
  words.one("maxlen", "minid") === "maxlen"
    ? ["maxlen", ...words.maybe(["~"]), words.one("0", "20", "150")]
    : ["minid", ...words.maybe(["~"]), id(words)];

/** The argument generators of the stream commands. */
export const STREAM_ARGUMENTS: Readonly<Record<string, Arguments>> = {
  xack: (words) => [...keyAndGroup(words), ...ids(words)],
  xadd: (words) => [
    words.key(),
    ...(words.below(4) === 0 ? trimming(words) : []),
    words.one("*", `${THEN}-*`),
    ...fields(words),
  ],
  xautoclaim: (words) => [...keyAndConsumer(words), words.one("0", "500"), from(words), ...count(words)],
  xclaim: (words) => [
    ...keyAndConsumer(words),
    words.one("0", "500"),
    ...ids(words),
    ...words.maybe(["force"], ["justid"], ["idle", "1000"], ["retrycount", "5", "force"]),
  ],
  xdel: (words) => [words.key(), ...ids(words)],
  "xgroup|create": (words) => [...keyAndGroup(words), words.one("0", "$", id(words)), ...words.maybe(["mkstream"])],
  "xgroup|createconsumer": keyAndConsumer,
  "xgroup|delconsumer": keyAndConsumer,
  "xgroup|destroy": keyAndGroup,
  "xgroup|setid": (words) => [...keyAndGroup(words), words.one("0", "$", id(words))],
  "xinfo|consumers": keyAndGroup,
  "xinfo|stream": (words) => [words.key(), ...words.maybe(["full"], ["full", "count", "0"])],
  xpending: (words) => [
    ...keyAndGroup(words),
    ...words.maybe(["-", "+", "50"], [id(words), "+", "5", consumer(words)]),
  ],
  xrange: (words) => [words.key(), from(words), to(words), ...count(words)],
  xread: (words) => [...count(words), ...wait(words), ...streams(words, "0", "$")],
  xreadgroup: (words) => [
    "group",
    group(words),
    consumer(words),
    ...count(words),
    ...wait(words),
    ...words.maybe(["noack"]),
    ...streams(words, ">", ">", "0"),
  ],
  xrevrange: (words) => [words.key(), to(words), from(words), ...count(words)],
  xsetid: (words) => [words.key(), `${THEN}-${ENTRIES}`],
  xtrim: (words) => [words.key(), ...trimming(words)],
};
