import { type GroupId, hasDatabase, latin1, SLOT_COUNT, type Slot, type SlotRange } from "sherd/core/base";
import type { Reply } from "sherd/core/execution/commands";
import { ShardIndexes } from "sherd/core/execution/indexing";
import {
  type DocumentSource,
  type ResultReader,
  readSearchReply,
  SEARCH_REQUEST_CODEC,
  type SearchRequest,
  type StateMachine,
} from "sherd/core/execution/state-machine";
import type { Argv, Seen } from "../checkers/model/index.ts";
import type { SimHost } from "../node/index.ts";
import { seenOf } from "../workload/requester.ts";
import { Violation, type World } from "../world/index.ts";
import { argumentsOf, contentOf, type Match, matches, type Search, showContent, sorted } from "./queries.ts";
import { ShardRows, type StoredKey } from "./shard-rows.ts";
import type { Value } from "./values.ts";

/** A replica's state between two commands. */
interface Position extends Pick<DocumentSource, "nextVersion" | "database" | "definitions"> {
  readonly owned: readonly SlotRange[];
  readonly logTimeMs: number;
  readonly isExpirySuspended: boolean;
}

/** What a shard has answered, with all its matches. */
interface Part {
  readonly round: string;
  readonly owned: readonly SlotRange[];
  readonly prefixes: readonly string[];
  readonly matches: readonly Match[];
}

export interface Asked {
  readonly search: Search;
  readonly args: Argv;
  readonly parts: Part[];
}

/** A client's reply. `rows` has the content of each key. */
export interface Page {
  readonly total: number;
  readonly rows: ReadonlyMap<string, string>;
  /** The prefixes of the index that has been searched. */
  readonly prefixes: readonly string[];
}

/** A search that is running on one replica. Its sender may poll it several times, each with the replica's time. */
interface Running {
  readonly firstPosition: number;
  readonly clocksMs: number[];
}

const positionOf = (source: DocumentSource, { applied, keyspace }: StateMachine): Position => ({
  nextVersion: source.nextVersion,
  database: source.database,
  definitions: source.definitions,
  owned: source.ownership.report.owned,
  logTimeMs: applied.logTimeMs,
  isExpirySuspended: hasDatabase(keyspace.suspended, 0),
});

function liveValueOf({ expiresAtMs, value }: StoredKey, nowMs: number): Value | undefined {
  const isLive = (timeMs = 0): boolean => timeMs === 0 || timeMs > nowMs;
  const members = Object.entries(value.members).filter(([name]) => isLive(value.fieldExpiries[name]));
  if (!isLive(expiresAtMs) || (members.length === 0 && value.type === "hash")) return undefined;
  return { type: value.type, members: Object.fromEntries(members) };
}

function contentIn(seen: Seen | undefined): string {
  const items = (seen ?? []) as readonly string[];
  return showContent(items.flatMap((name, at) => (at % 2 === 0 ? [[name, items[at + 1] as string] as const] : [])));
}

const showSlots = (ranges: readonly SlotRange[]): string => ranges.map(({ from, to }) => `${from}-${to}`).join();

function differenceOf(actual: readonly string[], expected: readonly string[]): string {
  const only = (own: readonly string[], other: readonly string[]): string =>
    own.filter((line) => !other.includes(line)).join("; ");
  const [extra, lacking] = [only(actual, expected), only(expected, actual)];
  if (extra === "" && lacking === "") return `it has [${actual.join("; ")}] instead of [${expected.join("; ")}]`;
  return `it has [${extra}], and lacks [${lacking}]`;
}

/** Compares the results of all replicas, and the replies of clients, with the naive matcher. */
export class Oracle {
  readonly #world: World;
  readonly #hosts: readonly SimHost[];
  readonly #isChecked: (slot: Slot, key?: string) => boolean;
  readonly #isDamaged: (host: SimHost) => boolean;
  readonly #shards: Map<GroupId, ShardRows> = new Map();
  /** By their arguments. */
  readonly #asked: Map<string, Asked> = new Map();

  constructor(
    world: World,
    hosts: readonly SimHost[],
    isChecked: (slot: Slot, key?: string) => boolean,
    isDamaged: (host: SimHost) => boolean,
  ) {
    this.#isDamaged = isDamaged;
    this.#world = world;
    this.#hosts = hosts;
    this.#isChecked = isChecked;
  }

  /** Announces a search. The shards' results for its arguments are checked from now on. */
  ask(search: Search): Asked {
    const asked = { search, args: argumentsOf(search, this.#asked.size), parts: [] };
    this.#asked.set(asked.args.join(" "), asked);
    return asked;
  }

  /** Observes all replicas until the result is called. A replica calls `sync` at its start, and after applying commands. */
  observe(): () => void {
    const { prototype } = ShardIndexes;
    const original = Object.getOwnPropertyDescriptors(prototype);
    const listeners = new WeakMap<ShardIndexes, () => void>();
    const attach = this.#attach.bind(this);
    prototype.sync = function () {
      if (!listeners.has(this)) listeners.set(this, attach(this));
      listeners.get(this)?.();
      (original.sync.value as ShardIndexes["sync"]).call(this);
    };
    return () => Object.defineProperties(prototype, original);
  }

  #attach(indexes: ShardIndexes): () => void {
    const { keyspace, source, searches } = indexes;
    const rows = this.#shards.get(keyspace.group) ?? new ShardRows(this.#isChecked);
    this.#shards.set(keyspace.group, rows);
    const settle = rows.observe(keyspace, () => source.nextVersion);
    const [positions, running] = [[] as Position[], new Map<string, Running>()];
    let machine: StateMachine | undefined;
    const poll = searches.poll.bind(searches);
    searches.poll = (args, clockMs, done) => {
      const host = this.#hosts.find(({ node }) => node?.replicaOf(keyspace.group)?.indexes === indexes);
      const asked = this.#asked.get(args.slice(1).map(latin1).join(" "));
      machine ??= host?.node?.replicaOf(keyspace.group)?.stateMachine;
      if (asked === undefined || machine === undefined) return poll(args, clockMs, done);
      const request = SEARCH_REQUEST_CODEC.decode(args[0] as Uint8Array);
      const own = running.get(request.id) ?? { firstPosition: positions.length, clocksMs: [] };
      running.set(request.id, own);
      own.clocksMs.push(clockMs);
      positions.push(positionOf(source, machine));
      poll(args, clockMs, (outcome) => {
        const result = readSearchReply(outcome.reply);
        if (result === undefined || "slots" in result) running.delete(request.id);
        const isFinal = outcome.awaitsLogTime !== true && outcome.isBlockedByLock !== true;
        if (result !== undefined && "slots" in result && result.slots.length > 0 && isFinal) {
          const where = `${host?.name}, shard ${keyspace.group}`;
          const moments = { positions: positions.slice(own.firstPosition), clocksMs: own.clocksMs };
          this.#checkResult({ asked, request, result, where }, rows, moments);
        }
        done(outcome);
      });
    };
    return () => {
      settle();
      if (indexes.node.indexing.discards > 0) this.#checkDiscard(indexes);
      if (running.size > 0 && machine !== undefined) positions.push(positionOf(source, machine));
    };
  }

  /** A rebuild would hide a lost block. */
  #checkDiscard({ node: { env } }: ShardIndexes): void {
    const host = this.#hosts.find(({ node }) => node?.env === env);
    if (host !== undefined && !this.#isDamaged(host))
      throw new Violation("only an index on a corrupt disk is discarded", host.name);
  }

  /** A result must hold both at the log time and at the replica's time, because an expired key must never return. */
  #checkResult(
    { asked, request, result, where }: { asked: Asked; request: SearchRequest; result: ResultReader; where: string },
    rows: ShardRows,
    { positions, clocksMs }: { positions: readonly Position[]; clocksMs: readonly number[] },
  ): void {
    const { search } = asked;
    const actual = linesOfResult(result, request);
    let closest: string | undefined;
    for (const position of positions) {
      const { nextVersion, database, definitions, owned, logTimeMs, isExpirySuspended } = position;
      const prefixes = definitions.find(({ name }) => name === search.index)?.schema.prefixes;
      if (prefixes === undefined) continue;
      const stored = rows.keysAt(nextVersion, database, (slot) =>
        owned.some(({ from, to }) => from <= slot && slot <= to),
      );
      const partAt = (timeMs: number): Part => {
        const all = stored.flatMap((one) => {
          const value = liveValueOf(one, isExpirySuspended ? 0 : Math.max(logTimeMs, timeMs));
          return value !== undefined && matches(search, prefixes, one.key, value) ? { ...one, value } : [];
        });
        return { round: request.id, owned, prefixes, matches: sorted(search, all) };
      };
      const isActual = (part: Part): boolean => {
        const expected = linesOfPart(search, part, request);
        if (expected.join("\n") === actual.join("\n")) return true;
        const difference = differenceOf(actual, expected);
        if (difference.length < (closest?.length ?? Number.POSITIVE_INFINITY)) closest = difference;
        return false;
      };
      const part = partAt(0);
      if (!isActual(part) || !clocksMs.some((clockMs) => isActual(partAt(clockMs)))) continue;
      asked.parts.push(part);
      return this.#world.coverage.count(`search: a shard's result checked${result.total > 0 ? "" : ", empty"}`);
    }
    const detail = `${where}: FT.SEARCH ${asked.args.join(" ")} fits none of ${positions.length} moments. At best, ${closest}`;
    throw new Violation("a shard's result is that of a naive search", detail);
  }

  /** Throws unless the reply is the merge of one round's results. */
  pageOf({ search, args, parts }: Asked, reply: readonly Seen[]): Page {
    const [total, ...items] = reply;
    const width = search.returns === "keys" ? 1 : 2;
    const rows = items.flatMap((key, at) =>
      at % width === 0 ? [[key as string, width === 1 ? "" : contentIn(items[at + 1])] as const] : [],
    );
    const actual = [`total ${total as number}`, ...rows.map((row) => row.join(" "))];
    let detail = "no round has covered each slot once";
    for (const cover of coversOf(parts, [])) {
      const all = sorted(
        search,
        cover.flatMap((part) => part.matches),
      );
      const page = all.slice(search.offset, search.offset + search.count);
      const expected = [`total ${all.length}`, ...page.map(({ key, value }) => `${key} ${contentOf(search, value)}`)];
      if (expected.join("\n") === actual.join("\n"))
        return { total: all.length, rows: new Map(rows), prefixes: cover[0]?.prefixes ?? [] };
      detail = differenceOf(actual, expected);
    }
    throw new Violation("a search merges the results of all slots", `FT.SEARCH ${args.join(" ")}: ${detail}`);
  }
}

function linesOfResult(result: ResultReader, { contentFrom }: SearchRequest): string[] {
  const lines = [`slots ${showSlots(result.slots)}`, `prefixes ${result.prefixes.join()}`, `total ${result.total}`];
  for (let at = 0, hit = result.nextHit(); hit !== undefined; at += 1, hit = result.nextHit()) {
    const content: Reply | undefined = result.contents[at - contentFrom];
    lines.push(`${latin1(hit.key)} version ${hit.version} ${contentIn(content && seenOf(content))}`);
  }
  return lines;
}

function linesOfPart(search: Search, part: Part, { contentFrom, contentTo }: SearchRequest): string[] {
  const hits = part.matches.slice(0, search.count === 0 ? 0 : search.offset + search.count);
  const lineOf = ({ key, version, value }: Match, at: number): string =>
    `${key} version ${version} ${at >= contentFrom && at < contentTo ? contentOf(search, value) : ""}`;
  const summary = [
    `slots ${showSlots(part.owned)}`,
    `prefixes ${part.prefixes.join()}`,
    `total ${part.matches.length}`,
  ];
  return [...summary, ...hits.map(lineOf)];
}

/** Yields the ways to extend `chosen` to the results of one round and one definition that have each slot once. */
function* coversOf(parts: readonly Part[], chosen: readonly Part[]): Generator<readonly Part[]> {
  const ranges = chosen.flatMap(({ owned }) => owned);
  if (ranges.reduce((sum, { from, to }) => sum + to - from + 1, 0) === SLOT_COUNT) yield chosen;
  for (const [at, part] of parts.entries()) {
    const fits = chosen.every(
      ({ round, prefixes }) => round === part.round && prefixes.join() === part.prefixes.join(),
    );
    const overlaps = part.owned.some((own) => ranges.some(({ from, to }) => from <= own.to && own.from <= to));
    if (fits && !overlaps) yield* coversOf(parts.slice(at + 1), [...chosen, part]);
  }
}
