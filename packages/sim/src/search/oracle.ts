import { isDeepStrictEqual } from "node:util";
import { type GroupId, hasDatabase, latin1, type Slot, type SlotRange } from "sherd/core/base";
import { ShardIndexes } from "sherd/core/execution/indexing";
import {
  type DocumentSource,
  readSearchReply,
  SEARCH_REQUEST_CODEC,
  type SearchRequest,
  type StateMachine,
} from "sherd/core/execution/state-machine";
import type { SimHost } from "../node/index.ts";
import { Violation, type World } from "../world/index.ts";
import type { Search } from "./queries.ts";
import { type Asked, type Part, showCommand } from "./replies.ts";
import { countedAmong, ShardResult, type ShardState } from "./shard-result.ts";
import { ShardRows } from "./shard-rows.ts";
import { commandOf } from "./summaries.ts";

/** A replica's state between two commands. */
interface Position extends Pick<DocumentSource, "nextVersion" | "database" | "definitions"> {
  readonly owned: readonly SlotRange[];
  /** A move is copying rows to the shard, or has left some behind. */
  readonly hasForeignSlots: boolean;
  readonly logTimeMs: number;
  readonly isExpirySuspended: boolean;
}

/** A search that is running on one replica. Its sender may poll it several times, each with the replica's time. */
interface Running {
  readonly asked: Asked;
  /** The name that the shard was asked for. An aggregation resolves an alias first, which `history.ts` checks. */
  readonly index: string;
  readonly firstPosition: number;
  readonly clocksMs: number[];
  /** The replica has been building an index at some time during the search, so that it may use the one before FT.ALTER. */
  hasMetBuild: boolean;
}

interface Checked {
  readonly asked: Asked;
  readonly result: ShardResult;
  readonly where: string;
}

type Moments = Running & { readonly positions: readonly Position[] };

const positionOf = (source: DocumentSource, { applied, keyspace }: StateMachine): Position => ({
  nextVersion: source.nextVersion,
  database: source.database,
  definitions: source.definitions,
  owned: source.ownership.report.owned,
  hasForeignSlots: source.ownership.report.foreign.length > 0,
  logTimeMs: applied.logTimeMs,
  isExpirySuspended: hasDatabase(keyspace.suspended, 0),
});

/** Returns undefined if the index does not exist. `clockMs` is the latest time that the search may have used. */
function stateAt(
  position: Position,
  name: string,
  rows: ShardRows,
  clockMs: number,
  isOld: boolean,
): ShardState | undefined {
  const { nextVersion, database, definitions, owned, hasForeignSlots, logTimeMs } = position;
  const schema = definitions.find((one) => one.name === name || one.aliases.includes(name))?.schema;
  if (schema === undefined) return undefined;
  const { keyType: type, prefixes, fields } = schema;
  const definition = { type, prefixes, isAltered: fields.some((field) => field.name === "m"), isOld };
  if (isOld && !definition.isAltered) return undefined;
  const owns = (slot: number): boolean => owned.some(({ from, to }) => from <= slot && slot <= to);
  const stored = rows.keysAt(nextVersion, database, owns);
  const counted = hasForeignSlots ? undefined : countedAmong(stored, definition, Math.max(logTimeMs, clockMs));
  return { owned, definition, stored, counted };
}

/** Compares the results of all replicas with the naive matcher. */
export class Oracle {
  readonly #world: World;
  readonly #hosts: readonly SimHost[];
  readonly #isChecked: (slot: Slot, key?: string) => boolean;
  readonly #isDamaged: (host: SimHost) => boolean;
  readonly #shards: Map<GroupId, ShardRows> = new Map();
  /** By their ids. */
  readonly #asked: Asked[] = [];
  /** FT.TAGVALS has no id, so only one client sends it. These are its last requests, by the name of the index. */
  readonly #listings: Map<string, Asked> = new Map();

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

  /** Announces a search, whose results on the shards are checked from now on. */
  ask(search: Search, isFromClient: boolean): Asked {
    const id = this.#asked.length;
    const asked = { search, id, command: commandOf(search, id), parts: [] };
    this.#asked.push(asked);
    if (search.summary === "tags" && isFromClient) this.#listings.set(search.index, asked);
    return asked;
  }

  #askedBy({ tagsOf }: SearchRequest, args: readonly string[]): Asked | undefined {
    if (args.includes("id")) return this.#asked[Number(args[args.indexOf("id") + 1])];
    return tagsOf === undefined ? undefined : this.#listings.get(args[0] as string);
  }

  /** Observes all replicas until the result is called. A replica calls `sync` at its start, and after applying commands. */
  observe(): () => void {
    const { prototype } = ShardIndexes;
    const original = Object.getOwnPropertyDescriptors(prototype);
    const listeners = new WeakMap<ShardIndexes, (sync: () => void) => void>();
    const attach = this.#attach.bind(this);
    prototype.sync = function () {
      if (!listeners.has(this)) listeners.set(this, attach(this));
      listeners.get(this)?.(() => (original.sync.value as ShardIndexes["sync"]).call(this));
    };
    return () => Object.defineProperties(prototype, original);
  }

  #attach(indexes: ShardIndexes): (sync: () => void) => void {
    const { keyspace, source, searches } = indexes;
    const rows = this.#shards.get(keyspace.group) ?? new ShardRows(this.#isChecked);
    this.#shards.set(keyspace.group, rows);
    const settle = rows.observe(keyspace, () => source.nextVersion);
    const [positions, running] = [[] as Position[], new Map<string, Running>()];
    let machine: StateMachine | undefined;
    const noteBuilds = (): void => {
      if (running.size === 0 || !indexes.defined.some(({ index }) => index?.isBuilding)) return;
      for (const one of running.values()) one.hasMetBuild = true;
    };
    const poll = searches.poll.bind(searches);
    searches.poll = (args, clockMs, done) => {
      const host = this.#hosts.find(({ node }) => node?.replicaOf(keyspace.group)?.indexes === indexes);
      const request = SEARCH_REQUEST_CODEC.decode(args[0] as Uint8Array);
      const asked = running.get(request.id)?.asked ?? this.#askedBy(request, args.slice(1).map(latin1));
      machine ??= host?.node?.replicaOf(keyspace.group)?.stateMachine;
      if (asked === undefined || machine === undefined) return poll(args, clockMs, done);
      const own = running.get(request.id) ?? {
        asked,
        index: latin1(args[1] as Uint8Array),
        firstPosition: positions.length,
        clocksMs: [],
        hasMetBuild: false,
      };
      running.set(request.id, own);
      noteBuilds();
      own.clocksMs.push(clockMs);
      positions.push(positionOf(source, machine));
      poll(args, clockMs, (outcome) => {
        const result = readSearchReply(outcome.reply);
        if (result === undefined || "slots" in result) running.delete(request.id);
        const isFinal = outcome.awaitsLogTime !== true && outcome.isBlockedByLock !== true;
        if (result !== undefined && "slots" in result && result.slots.length > 0 && isFinal) {
          const where = `${host?.name}, shard ${keyspace.group}`;
          const moments = { ...own, positions: positions.slice(own.firstPosition) };
          this.#checkResult({ asked, result: new ShardResult(asked.search, request, result), where }, rows, moments);
          this.#world.coverage.count(`search: a shard's result checked${result.total > 0 ? "" : ", empty"}`);
        }
        done(outcome);
      });
    };
    return (sync) => {
      settle();
      if (indexes.node.indexing.discards > 0) this.#checkDiscard(indexes);
      if (running.size > 0 && machine !== undefined) positions.push(positionOf(source, machine));
      sync();
      noteBuilds();
    };
  }

  /** A rebuild would hide a lost block. */
  #checkDiscard({ node: { env } }: ShardIndexes): void {
    const host = this.#hosts.find(({ node }) => node?.env === env);
    if (host !== undefined && !this.#isDamaged(host))
      throw new Violation("only an index on a corrupt disk is discarded", host.name);
  }

  #checkResult(checked: Checked, rows: ShardRows, moments: Moments): void {
    const differences = (moments.hasMetBuild ? [false, true] : [false]).map((isOld) =>
      this.#differencesOf(checked, rows, moments, isOld),
    );
    if (differences.includes(undefined)) return;
    const [closest] = differences.flatMap((some) => some ?? []).sort((one, other) => one.length - other.length);
    const detail = `${checked.where}: ${showCommand(checked.asked)} fits none of ${moments.positions.length} moments. At best, ${closest}`;
    throw new Violation("a shard's result is that of a naive search", detail);
  }

  /**
   * Returns undefined if the result fits a moment. It must hold both at the log time and at the replica's time, because
   * an expired key must never return.
   */
  #differencesOf(
    { asked, result }: Checked,
    rows: ShardRows,
    { index, positions, clocksMs }: Moments,
    isOld: boolean,
  ): string[] | undefined {
    const { summary, condition } = asked.search;
    const differences: string[] = [];
    let fitting: Position | undefined;
    // A result does not always show which definition it has used, or which fields of an aggregation had expired.
    const isKnown = ({ definitions, logTimeMs }: Position): boolean =>
      definitions === fitting?.definitions && (summary === undefined || logTimeMs === fitting.logTimeMs);
    for (const position of positions) {
      const state = isKnown(position) ? undefined : stateAt(position, index, rows, Math.max(...clocksMs), isOld);
      if (state === undefined) continue;
      const partAt = (timeMs: number): Part | undefined => {
        const part = result.partOf(state, position.isExpirySuspended ? 0 : Math.max(position.logTimeMs, timeMs));
        const difference = result.differenceFrom(part);
        if (difference !== undefined) differences.push(difference);
        return difference === undefined ? part : undefined;
      };
      const part = partAt(0);
      if (part === undefined || !clocksMs.some(partAt)) continue;
      if (fitting === undefined && condition.score !== undefined && part.matches.length > 0)
        this.#world.coverage.count(`search: words checked${state.counted === undefined ? ", but not scores" : ""}`);
      fitting = position;
      if (!asked.parts.some((other) => isDeepStrictEqual(part, other))) asked.parts.push(part);
    }
    return fitting === undefined ? differences : undefined;
  }
}
