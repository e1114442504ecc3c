import { Violation } from "../world/index.ts";

/** An XADD with a unique value. */
export interface Addition {
  readonly value: string;
  readonly began: number;
  ended: number;
  /** The entry id from the reply. Undefined if it is not known that the XADD took effect. */
  id: string | undefined;
  refused: boolean;
}

export interface SeenEntry {
  readonly id: string;
  readonly value: string;
}

/** The result of one XREAD or XREADGROUP. */
export interface StreamRead {
  readonly reader: string;
  /** True for the consumers of a group, which share the entries. Other readers get all entries. */
  readonly isShared: boolean;
  readonly began: number;
  readonly ended: number;
  readonly entries: readonly SeenEntry[];
}

/** The client operations on a stream whose entries are never removed. */
export class StreamHistory {
  readonly additions: Addition[] = [];
  /** Each reader's reads are in order, and each read continues after the last entry that the reader got. */
  readonly reads: StreamRead[] = [];
}

const FOREVER = Number.POSITIVE_INFINITY;

const broken = (detail: string): never => {
  throw new Violation("a stream delivers each entry once, in order", detail);
};

/** Converts an id to a sortable number. A double would be too short after a clock has jumped by decades. */
const positionOf = (id: string): bigint => {
  const [ms, number] = id.split("-").map(BigInt);
  return ((ms as bigint) << 64n) + (number as bigint);
};

/**
 * Checks that entries are in insertion order, that each XREAD client gets every entry once, and that a group delivers
 * an entry to at most one consumer. A rejected entry must never appear, and an entry that was acknowledged before a
 * read started must be visible to that read.
 */
export function checkStream({ additions, reads }: StreamHistory): void {
  const byValue = new Map(additions.map((addition) => [addition.value, addition]));
  for (const read of reads) for (const entry of read.entries) identify(entry, read, byValue.get(entry.value));
  const known = additions
    .filter(({ id }) => id !== undefined)
    .map((addition) => ({ ...addition, position: positionOf(addition.id as string) }))
    .sort((left, right) => Number(left.position - right.position));
  let begunLast = known[0];
  for (const [at, addition] of known.entries()) {
    if (addition.position === known[at - 1]?.position)
      broken(`${addition.value} has the id of another one, ${addition.id}`);
    if (begunLast !== undefined && addition.ended < begunLast.began)
      broken(`${addition.value} (${addition.id}) is behind ${begunLast.value}, which was added later`);
    if (begunLast === undefined || addition.began > begunLast.began) begunLast = addition;
  }
  checkReaders(reads, known);
  const owners = new Map<string, string>();
  for (const { reader, isShared, entries } of reads) {
    for (const { id } of isShared ? entries : []) {
      if (owners.has(id)) broken(`${id} was given to ${owners.get(id)}, and then to ${reader}`);
      owners.set(id, reader);
    }
  }
}

/** Matches a read entry with its XADD. This also reveals the id of an XADD whose reply was lost. */
function identify({ id, value }: SeenEntry, { reader, ended }: StreamRead, addition: Addition | undefined): void {
  if (addition === undefined) return broken(`${reader} saw ${value}, which no client added`);
  if (addition.refused) broken(`${reader} saw ${value}, which was refused`);
  if (addition.began > ended) broken(`${reader} saw ${value} before it was added`);
  if (addition.id === undefined) {
    addition.id = id;
    addition.ended = FOREVER;
  } else if (addition.id !== id) broken(`${reader} saw ${value} as ${id}, but it is ${addition.id}`);
}

type Known = Addition & { readonly position: bigint };

/** Checks that XREAD clients skip no entry, and get an empty reply only if they have all acknowledged entries. */
function checkReaders(reads: readonly StreamRead[], known: readonly Known[]): void {
  const got = new Map<string, number>();
  for (const { reader, isShared, began, entries } of reads) {
    if (isShared) continue;
    let next = got.get(reader) ?? 0;
    for (const { id } of entries) {
      if (known[next]?.id !== id) broken(`${reader} got ${id}, where ${known[next]?.id} is next`);
      next += 1;
    }
    const missed = known[next];
    // An empty reply claims that there are no further entries.
    if (entries.length === 0 && missed !== undefined && missed.ended < began)
      broken(`${reader} got nothing, but ${missed.id} was there`);
    got.set(reader, next);
  }
}
