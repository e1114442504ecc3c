/** A large value of each type, with a case for each command that is declared long. */
import { once } from "node:events";
import { connect } from "node:net";
import { encodeCommand } from "@sherd/client/protocol";
import { onTestFinished } from "vitest";

const BATCH = 250;
/** In a case, this word stands for the result of `DUMP k`. */
export const DUMPED = "<dump>";

export type Line = readonly (string | Uint8Array)[];

export const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const batches = (count: number, linesOf: (numbers: number[]) => Line[]): (() => Line[])[] =>
  upTo(count / BATCH).map((batch) => () => linesOf(upTo(BATCH).map((at) => batch * BATCH + at)));
const lines = (...texts: string[]): (() => Line[])[] => [() => texts.map((text) => text.split(" "))];
export const membersOf = (bytes: number) => (at: number) => `member:${at}`.padEnd(bytes, "x");

interface Family {
  readonly fill: (() => Line[])[];
  readonly cases: readonly string[];
}

/** The cases read the key `k`. One that names `w` gets a new copy of `k` there. `elements` is a multiple of 2,000. */
// oxlint-disable-next-line max-lines-per-function -- It is a table.
export const familiesOf = (elements: number, member = membersOf(24)): Record<string, Family> => ({
  strings: {
    fill: [...upTo(16).map(() => () => [["append", "k", new Uint8Array(4 << 20)]]), ...lines("setbit a 11000 1")],
    cases: [
      ...["getrange", "substr"].map((name) => `${name} k 1 -2`),
      "digest k",
      "bitcount k",
      "bitpos k 1",
      "bitop not to k",
      "lcs a a len",
      "set w short ifdne 0123456789abcdef",
      "delex w ifdne 0123456789abcdef",
    ],
  },
  hashes: {
    fill: batches(elements, (numbers) => [["hset", "k", ...numbers.flatMap((at) => [`${at}`, member(at)])]]),
    cases: [
      ...["hgetall", "hkeys", "hvals", "dump", "sherd.mdump"].map((name) => `${name} k`),
      "sherd.dump k any",
      `hrandfield k ${elements / 2} withvalues`,
      `hscan k 0 count ${elements}`,
      "memory usage k samples 0",
      "copy k to replace",
      "rename w to",
      "renamenx w renamed",
      "move w 1",
      `restore to 0 ${DUMPED} replace`,
    ],
  },
  sets: {
    fill: batches(elements, (numbers) => [["sadd", "k", ...numbers.map(member)]]),
    cases: [
      "smembers k",
      `sscan k 0 count ${elements}`,
      `srandmember k ${elements / 2}`,
      `spop w ${elements / 2}`,
      "sintercard 2 k w",
      ...["sunion", "sinter", "sdiff"].flatMap((name) => [`${name} k w`, `${name}store to k w`]),
      "sort k alpha store to",
      "sort_ro k alpha",
    ],
  },
  "sorted sets": {
    fill: batches(elements, (numbers) => [["zadd", "k", ...numbers.flatMap((at) => [`${at}`, member(at)])]]),
    cases: [
      "zrange k 0 -1",
      "zrevrange k 0 -1",
      "zrangebyscore k -inf +inf",
      "zrevrangebyscore k +inf -inf",
      "zrangebylex k - +",
      "zrevrangebylex k + -",
      `zscan k 0 count ${elements}`,
      `zrandmember k ${elements / 2}`,
      "zrangestore to k 0 -1",
      "zintercard 2 k w",
      ...["zunion", "zinter", "zdiff"].flatMap((name) => [`${name} 2 k w`, `${name}store to 2 k w`]),
      `zpopmin w ${elements / 2}`,
      `zpopmax w ${elements / 2}`,
      `zmpop 1 w min count ${elements / 2}`,
      `bzmpop 0 1 w max count ${elements / 2}`,
      `zremrangebyrank w 1 ${elements / 2}`,
      `zremrangebyscore w 1 ${elements / 2}`,
      "zremrangebylex w - (member:2",
    ],
  },
  "geospatial indexes": {
    fill: batches(elements, (numbers) => [
      ["geoadd", "k", ...numbers.flatMap((at) => [`${at / elements}`, `${(at % 1_000) / 1_000}`, `${at}`])],
    ]),
    cases: [
      ...["geosearch", "geosearchstore to"].map((start) => `${start} k fromlonlat 0 0 byradius 500 km asc`),
      ...["georadius", "georadius_ro"].map((name) => `${name} k 0 0 500 km`),
      ...["georadiusbymember", "georadiusbymember_ro"].map((name) => `${name} k 0 500 km`),
    ],
  },
  lists: {
    fill: batches(elements, (numbers) => [["rpush", "k", ...numbers.map((at) => member(at % 2))]]),
    cases: [
      "lrange k 0 -1",
      "lpos k none",
      "linsert w before none new",
      `lrem w 0 ${member(0)}`,
      `lpop w ${elements / 2}`,
      `rpop w ${elements / 2}`,
      `lmpop 1 w left count ${elements / 2}`,
      `blmpop 0 1 w right count ${elements / 2}`,
    ],
  },
  streams: {
    fill: [
      ...lines("xgroup create k g 0 mkstream", "xgroup create k unread 0"),
      ...batches(elements, (numbers) => [
        ...numbers.map((at) => ["xadd", "k", `${at + 1}-0`, "job", member(at)]),
        "xreadgroup group g broken streams k >".split(" "),
      ]),
    ],
    cases: [
      "xrange k - +",
      "xrevrange k + -",
      "xread streams k 0",
      `xpending k g - + ${elements}`,
      `xinfo stream k full count ${elements / 4}`,
      "xinfo groups k",
      "xinfo consumers k g",
      "xgroup delconsumer w g broken",
      `xreadgroup group unread new count ${Math.min(elements, 150_000)} streams w >`,
      `xreadgroup group g broken count ${Math.min(elements, 150_000)} streams w 0`,
      `xautoclaim w g other 0 0 count ${elements / 2}`,
      `xautoclaim w g other 0 0 count ${elements / 2} justid`,
      "xtrim w maxlen 5 delref",
      "xadd w delref maxlen 5 * job last",
    ],
  },
  "JSON documents": {
    fill: [
      ...lines("json.set k $ []"),
      ...batches(elements / 8, (numbers) => [
        [
          "json.arrappend",
          "k",
          "$",
          ...numbers.map((n) => JSON.stringify({ n, b: true, a: [n], o: {}, s: member(n) })),
        ],
      ]),
    ],
    cases: [
      "json.get k",
      "json.mget k $..n",
      "json.resp k",
      "json.debug memory k $..o",
      "json.arrindex k $ 5",
      ...["type", "objkeys", "objlen"].map((name) => `json.${name} k $[*].o`),
      "json.strlen k $..s",
      "json.arrlen k $..a",
      "json.arrpop w $..a",
      "json.toggle w $..b",
      "json.numincrby w $..n 2",
      "json.nummultby w $..n 2",
      'json.strappend w $..s "y"',
      "json.clear w $..a",
      "json.set w $..n 1",
      "json.mset w $..n 1",
      'json.merge w $..o {"y":2}',
      "json.del w $..a",
      "json.forget w $..b",
      "json.arrappend w $..a 1",
      "json.arrinsert w $..a 0 1",
      "json.arrtrim w $..a 1 0",
    ],
  },
  "Bloom filters": { fill: lines("bf.reserve k 0.001 20000000", "bf.add k a"), cases: ["bf.scandump k 1"] },
});

/** Runs a command without decoding its reply, which would delay other clients of this process. Returns the reply's first bytes. */
export async function startOfReply(port: number, line: Line): Promise<string> {
  const socket = connect(port, "127.0.0.1").setEncoding("latin1");
  onTestFinished(() => void socket.destroy());
  for (const command of [line, ["echo", "the end"]]) socket.write(encodeCommand(command));
  let [start, end] = ["", ""];
  socket.on("data", (text: string) => {
    start ||= text.slice(0, 200);
    end = (end + text.slice(-20)).slice(-20);
    if (end.endsWith("the end\r\n")) socket.end();
  });
  await once(socket, "close");
  return end.endsWith("the end\r\n") ? start : "-closed";
}
