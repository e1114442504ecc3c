/** Returns a random integer below the limit. */
export type Draw = (limit: number) => number;

/** Command lines for the key `k`. Their values grow to trees of three heights, and have overflow pages. */
export interface Workload {
  /** Adds about this many elements. */
  fill(count: number): string[];
  readonly edits: readonly (() => string | string[])[];
}

export const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));

/** A time in the year 2096. */
export const LATER_MS = 4e12;

const valueOf = (draw: Draw): string => `v${draw(4)}`.padEnd([0, 0, 200, 900, 900, 1_500][draw(6)] as number, ".");

/** Some names are longer than the prefix that a page holds, and differ only after it. */
const nameOf = (n: number): string => String(n).padStart([0, 70, 230, 230, 400][n % 5] as number, "m");

function hash(draw: Draw, field: (n: number) => string, value: () => string, fields: number): Workload {
  const any = (): string => field(draw(fields));
  return {
    fill: (count) => times(Math.min(count, fields), () => `hset k ${any()} ${value()}`),
    edits: [
      () => `hset k ${any()} ${value()}`,
      () => `hdel k ${times(1 + draw(30), any).join(" ")}`,
      () => [any()].flatMap((name) => [`hdel k ${name}`, `hset k ${name} ${value()}`]),
      () => `hpexpireat k ${LATER_MS + draw(9)} fields 9 ${times(9, any).join(" ")}`,
      () => `hpersist k fields 30 ${times(30, any).join(" ")}`,
    ],
  };
}

function list(draw: Draw, value: () => string): Workload {
  const side = (): string => (draw(2) === 0 ? "l" : "r");
  const index = (): number => (draw(2) === 0 ? draw(12) - 6 : draw(2_000));
  return {
    fill: (count) => [`${side()}push k ${times(count, value).join(" ")}`],
    edits: [
      () => `${side()}push k ${value()}`,
      () => `${side()}pop k ${1 + draw(9)}`,
      () => `lset k ${index()} ${value()}`,
      () => [`lset k ${index()} p`, ...times(1 + draw(7), () => `linsert k after p ${value()}`), `lrem k 0 p`],
      () => [`lset k ${index()} p`, "lrem k 0 p"],
      () => `lrem k ${draw(41) - 20} ${value()}`,
      () => `ltrim k ${draw(90)} ${-1 - draw(90)}`,
      () => "rpoplpush k k",
    ],
  };
}

function stream(draw: Draw): Workload {
  let last = 0;
  const add = (): string => `xadd k ${++last} f ${valueOf(draw)}`;
  const id = (): number => Math.max(1, last - draw(draw(2) === 0 ? 6 : last + 1));
  const group = (): string => nameOf(2 * draw(3));
  const consumer = (): string => `${group()} ${nameOf(2 * draw(3))}`;
  const read = (count: number): string => `xreadgroup group ${consumer()} count ${count} streams k >`;
  return {
    fill: (count) => [...times(count, add), `xgroup create k ${group()} 0`, read(count)],
    edits: [
      add,
      () => read(1 + draw(9)),
      () => [add(), add(), add(), read(9_999), `xdel k ${id()}`],
      () => [add(), add(), read(9_999), `xtrim k maxlen ${draw(4) === 0 ? draw(3) : last}`],
      () => `xreadgroup group ${consumer()} count 3 streams k ${id()}`,
      () => `xack k ${group()} ${times(5, id).join(" ")}`,
      () => [id()].flatMap((one) => [`xclaim k ${consumer()} 0 ${one} force`, `xdel k ${one + draw(2)}`]),
      () => `xautoclaim k ${consumer()} 0 ${id()} count 3`,
      () => `xtrim k minid ${draw(1 + (last >> 2))}`,
      () => [`xgroup destroy k ${group()}`, `xgroup create k ${group()} ${id()}`],
      () => [`xgroup delconsumer k ${consumer()}`, `xgroup createconsumer k ${consumer()}`],
      () => `xgroup setid k ${group()} ${id()} entriesread ${draw(3) - 1}`,
      () => `xsetid k ${last + draw(3)}`,
    ],
  };
}

/** Few short names, so that a collection stays in its head row, and often returns to an earlier state. */
function small(draw: Draw, add: (name: string) => string, ...edits: ((name: string) => string | string[])[]): Workload {
  const any = (): string => `m${draw(12)}`;
  const fill = (count: number): string[] => times(Math.min(count, 12), () => add(any()));
  return {
    fill,
    edits: [...[add, ...edits].map((edit) => () => edit(any())), () => (draw(9) === 0 ? ["del k", ...fill(12)] : [])],
  };
}

export const SMALL_WORKLOADS: Readonly<Record<string, (draw: Draw) => Workload>> = {
  "small ordered hash": (draw) =>
    small(
      draw,
      (name) => `hset k ${name} ${draw(2)}`,
      (name) => `hdel k ${name}`,
      (name) => [`hdel k ${name}`, `hset k ${name} 0`],
      (name) => `hpexpireat k ${LATER_MS + draw(2)} fields 1 ${name}`,
      (name) => `hpersist k fields 1 ${name}`,
    ),
  "small hash": (draw) =>
    small(
      draw,
      (name) => `hset k ${name} ${"v".repeat([1, 1, 1, 2, 70, 70, 300][draw(7)] as number)}`,
      (name) => `hdel k ${name}`,
      (name) => `hpexpireat k ${LATER_MS + draw(2)} fields 1 ${name}`,
    ),
  "small set": (draw) =>
    small(
      draw,
      (name) => `sadd k ${name}`,
      (name) => `srem k ${name}`,
    ),
  "small sorted set": (draw) =>
    small(
      draw,
      (name) => `zadd k ${draw(5) - 2} ${name}`,
      (name) => `zincrby k 0.5 ${name}`,
      (name) => `zrem k ${name}`,
    ),
  "small list": (draw) =>
    small(
      draw,
      () => `${draw(2) === 0 ? "l" : "r"}push k ${draw(3)}`,
      () => `${draw(2) === 0 ? "l" : "r"}pop k`,
      () => "rpoplpush k k",
      () => `lset k ${draw(20)} x`,
      () => "ltrim k 0 30",
    ),
};

export const WORKLOADS: Readonly<Record<string, (draw: Draw) => Workload>> = {
  hash: (draw) => hash(draw, nameOf, () => valueOf(draw), 3_000),
  "ordered hash": (draw) => hash(draw, String, () => "v".repeat(1 + draw(60)), 120),
  list: (draw) => list(draw, () => valueOf(draw).padEnd(700, "-")),
  "list of short elements": (draw) => list(draw, () => `element-${draw(3)}`),
  set: (draw) => ({
    fill: (count) => times(count, () => `sadd k ${nameOf(draw(3_000))}`),
    edits: [() => `sadd k ${nameOf(draw(3_000))}`, () => `srem k ${nameOf(draw(3_000))}`, () => `spop k ${draw(200)}`],
  }),
  "sorted set": (draw) => ({
    fill: (count) => times(count, () => `zadd k ${draw(9)} ${nameOf(draw(3_000))}`),
    edits: [
      () => `zincrby k ${["0.5", "-3", "inf"][draw(3)]} ${nameOf(draw(3_000))}`,
      () => `zpopmin k ${draw(9)}`,
      () => `zremrangebyrank k ${draw(300)} ${draw(300)}`,
    ],
  }),
  stream,
  string: (draw) => ({
    fill: (count) => [`append k ${"s".repeat(20 * count)}`],
    edits: [
      () => `setbit k ${draw(900_000)} ${draw(2)}`,
      () => `setrange k ${draw(120_000)} ${(draw(2) === 0 ? "\0" : "x").repeat(1 + draw(9_000))}`,
      () => `append k ${valueOf(draw)}\0`,
    ],
  }),
  json: (draw) => ({
    fill: (count) => [`json.set k $ ${JSON.stringify(times(count, () => "j".repeat(40)))}`],
    edits: [() => `json.set k $[${draw(9)}] "${String(draw(9)).repeat(40)}"`, () => "json.arrpop k"],
  }),
  bloom: (draw) => ({ fill: (count) => [`bf.reserve k 0.01 ${9 * count}`], edits: [() => `bf.add k ${draw(999)}`] }),
};
