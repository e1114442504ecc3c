import {
  assert,
  ByteReader,
  databaseOf,
  type GroupId,
  hashSlotOf,
  type Index,
  LEVEL_3,
  LEVEL_FIRST,
  LEVEL_NEWEST,
  type Level,
  mark,
  SherdError,
  type Slot,
  saysAnySlots,
  utf8,
} from "../base/index.ts";
import {
  type CommandSpec,
  err,
  errorReply,
  lookForEndedFields,
  NOT_RESIDENT,
  OK,
  type Reply,
  removeEndedFields,
  slotFor,
  TOO_MUCH_WORK,
  transactions,
  VALUES_TOO_LARGE,
} from "../command/index.ts";
import type { Env } from "../env/index.ts";
import type { Entry } from "../raft/index.ts";
import { type ScriptSite, ScriptTexts, ShardScripts } from "../script/index.ts";
import type { FoundKey, RowNeed, Space } from "../store/index.ts";
import { AppliedState, PLACES } from "./applied.ts";
import { changedSince } from "./changed-since.ts";
import { CLIENT_SESSION_LIMITS, ClientSessions, decodeSessionNumber } from "./client-sessions.ts";
import { KeyCounts } from "./counts.ts";
import { Databases } from "./databases.ts";
import { type CommandView, EntryDecoder, NO_SESSION, Opcode } from "./entry.ts";
import type { KeyWatch } from "./key-watch.ts";
import { KeyspaceCounts } from "./keyspace-counts.ts";
import { FirstLevelJudge } from "./level-1/judge.ts";
import { decodeLevel, LevelState } from "./level-state.ts";
import { APPLY_COMMAND_BYTES, APPLY_LOOK_BYTES, WARMED_FROM_KEYS } from "./limits.ts";
import { type ReadParts, Transactions } from "./parts.ts";
import { COMMAND_LIMITS, type CommandLimits, NO_LIMITS, RowContext } from "./row-context.ts";
import { RowsAhead } from "./rows-ahead.ts";
import { Sessions } from "./sessions.ts";
import type { DatabaseKeys, Read, ReplySink, ShardLimits, StateMachine } from "./types.ts";

const NOTHING: readonly RowNeed[] = [];
const LOST_PAGE = err(
  "a key of this command has lost data, because release 0.2.0 let it share pages with another key; nothing was done. Delete the key or restore it from a backup. `sherd check --data` lists such keys.",
);

export class ShardMachine implements StateMachine {
  readonly applied: AppliedState;
  readonly #group: GroupId;
  readonly #space: Space;
  readonly #commands: (opcode: number) => CommandSpec | undefined;
  readonly #context: RowContext;
  readonly #limits: CommandLimits;
  readonly #lookBytes: number;
  readonly #warmedFromKeys: number;
  readonly #counts: KeyCounts = new KeyCounts();
  readonly #databases: Databases = new Databases();
  readonly #keyspace: KeyspaceCounts;
  /** Of nodes, which forward what their clients write, ... */
  readonly #sessions: Sessions;
  /** ... and of clients themselves. */
  readonly #clientSessions: ClientSessions;
  readonly #texts: ScriptTexts = new ScriptTexts();
  readonly #scripts: ShardScripts;
  readonly #onEffect: ScriptSite["onEffect"] | undefined;
  readonly #level: LevelState;
  /** Stands behind the command that is next in the entry that is being applied. */
  readonly #decoder: EntryDecoder = new EntryDecoder();
  readonly #judge: FirstLevelJudge;
  readonly #ahead: RowsAhead;
  readonly #transactions: Transactions;
  /** The entry that is being applied; 0: none. */
  #open: Index = 0 as Index;
  /** It has a next command. */
  #more = false;
  #stopped = false;
  #keysWanted: number | undefined;
  /** The entry was proposed here. */
  #isOwn = false;
  /** What was done since `pause` was asked, as APPLY_LOOK_BYTES counts it. */
  #unwatched = 0;

  /**
   * Takes over what the space's system rows say. `keyspace`: where it counts what the node says of all its shards; `site`: not
   * given where no scripts run.
   */
  constructor(
    env: Env,
    space: Space,
    commands: (opcode: number) => CommandSpec | undefined,
    keyspace: KeyspaceCounts = new KeyspaceCounts(),
    limits: ShardLimits = {},
    site?: ScriptSite,
  ) {
    this.#group = space.group;
    this.#space = space;
    this.#commands = commands;
    this.#keyspace = keyspace;
    this.#sessions = new Sessions(limits.sessions);
    const row = (name: string): Uint8Array | undefined => space.system(name);
    this.applied = AppliedState.read(row);
    this.#level = LevelState.read(row, `shard ${this.#group}`);
    this.#counts.load(space.systemNames(""), row);
    this.#databases.load(row(Databases.row));
    this.#sessions.load(space.systemNames(Sessions.rowPrefix), row);
    this.#clientSessions = new ClientSessions(this.applied.logTimeMs, limits.clientSessions ?? CLIENT_SESSION_LIMITS);
    this.#clientSessions.load(space.systemNames(ClientSessions.rowPrefix), row);
    this.#texts.load(space.systemNames(ScriptTexts.rowPrefix), row);
    this.#scripts = new ShardScripts(site, this.#texts);
    this.#onEffect = site?.onEffect;
    this.#context = new RowContext(env, space, this.#counts, this.#databases, this.#scripts);
    this.#judge = new FirstLevelJudge(this.#context);
    this.#ahead = new RowsAhead(env, space, commands, this.#databases);
    this.#limits = limits.command ?? COMMAND_LIMITS;
    this.#lookBytes = limits.lookBytes ?? APPLY_LOOK_BYTES;
    this.#warmedFromKeys = limits.warmedFromKeys ?? WARMED_FROM_KEYS;
    this.#transactions = new Transactions(this.#context, this.#scripts, this.#lookBytes);
  }

  get level(): Level {
    return this.#level.current;
  }

  get keys(): number {
    return this.#counts.total;
  }

  get expiringKeys(): number {
    return this.#counts.expiring;
  }

  get keysWithEnds(): number {
    return this.#counts.withEnds;
  }

  watchKeys(watch: KeyWatch | undefined): void {
    this.#context.watch = watch;
  }

  get hasCutPages(): boolean {
    return this.#context.values.hasCut;
  }

  get hasRows(): boolean {
    return this.keys > 0 || this.hasCutPages;
  }

  keysInSlot(slot: Slot): number {
    return this.#counts.of(this.#databases.placeOf(slot));
  }

  slotOfKey(number: number, database: number): Slot {
    return hashSlotOf(this.#counts.slotOf(this.#databases.numberOf(database), number));
  }

  database(number: number): DatabaseKeys {
    const place = this.#databases.numberOf(number);
    return { keys: this.#counts.keysIn(place), expiring: this.#counts.expiringIn(place), number: place };
  }

  get sessions(): number {
    return this.#sessions.size + this.#clientSessions.size;
  }

  ahead(entry: Entry): RowNeed[] {
    return this.#ahead.rowsOf(entry.data, this.#where(entry));
  }

  lengthOf(slot: Slot, key: Uint8Array): number | undefined {
    const row = this.#space.head(slotFor(this.#databases.placeOf(slot), key), key);
    return row === null ? 0 : row?.payload.length;
  }

  missingForEnded(slot: Slot, key: Uint8Array, membersMax: number, clockMs: number): readonly RowNeed[] {
    const context = this.#context;
    const { logTimeMs } = this.applied;
    context.judgeBy(logTimeMs, Math.max(logTimeMs, clockMs));
    context.begin(this.#limits);
    lookForEndedFields(context, slot, key, membersMax);
    return context.missing;
  }

  missingForRead(): readonly RowNeed[] {
    return this.#context.missing;
  }

  apply(entry: Entry, replies: ReplySink | undefined, pause?: () => boolean): readonly RowNeed[] | undefined {
    const { applied: state } = this;
    const decoder = this.#decoder;
    const context = this.#context;
    if (this.#open !== entry.index) this.#begin(entry);
    this.#isOwn = replies !== undefined;
    this.#transactions.pause = pause;
    const now = Math.max(state.logTimeMs, decoder.logTimeMs);
    // Again, if reads came in between.
    context.judgeBy(now, now);
    context.level = this.#level.current;
    if (context.level === LEVEL_FIRST) {
      this.#judge.look(entry.data, this.#where(entry), (opcode) => this.#specOf(opcode, entry));
      if (context.missing.length > 0) return context.missing;
    }
    this.#sessions.expire(now);
    this.#clientSessions.begin(now);
    for (let warmed = 0; this.#more; warmed -= 1) {
      if (warmed <= 0 && this.keys >= this.#warmedFromKeys) warmed = this.#ahead.warmBehind(decoder);
      const reply = this.#command(decoder.command, entry);
      if (reply === NOT_RESIDENT) {
        this.#countEnded(replies);
        if (this.#transactions.isWithin) return NOTHING;
        this.#keysWanted = context.keysWanted;
        return this.#ahead.addBehind(decoder, context.missing);
      }
      if (context.keyLists.size > 0) context.keyLists.clear();
      if (replies !== undefined) replies.reply(state.done, reply);
      state.commandDone(now);
      if (context.watch?.isHit === true) this.#letLook(context.watch, decoder.command, replies);
      this.#more = decoder.next();
      if (this.#unwatched < this.#lookBytes || !this.#more) continue;
      this.#unwatched = 0;
      if (context.level === LEVEL_FIRST || pause?.() !== true) continue;
      this.#countEnded(replies);
      return NOTHING;
    }
    this.#countEnded(replies);
    this.#open = 0 as Index;
    state.logTimeMs = now;
    state.advance(entry.index, entry.term);
    this.#level.endOfEntry();
    if (context.level < LEVEL_3 && this.#level.current >= LEVEL_3) context.values.beginExclusiveIds();
    return undefined;
  }

  get keysWanted(): number | undefined {
    return this.#keysWanted;
  }

  takeKeys(database: number, keys: readonly FoundKey[]): void {
    this.#keysWanted = undefined;
    this.#context.keyLists.set(database, keys);
  }

  /** The reads of whoever looks leave their traces in the context. */
  #letLook(watch: KeyWatch, { opcode }: CommandView, replies: ReplySink | undefined): void {
    const { nowMs, level } = this.#context;
    this.#countEnded(replies);
    watch.look(this.#commands(opcode)?.blocks !== undefined);
    this.#context.judgeBy(nowMs, nowMs);
    this.#context.level = level;
  }

  /** Those of its commands that are in the state are passed over. */
  #begin(entry: Entry): void {
    const decoder = this.#decoder;
    decoder.open(entry.data, this.#where(entry));
    for (let left = this.applied.done; left > 0; left -= 1) decoder.next();
    this.#more = decoder.next();
    this.#open = entry.index;
  }

  #countEnded(replies: ReplySink | undefined): void {
    if (replies !== undefined) this.#keyspace.expired += this.#context.endedRemoved;
  }

  #command(command: CommandView, entry: Entry): Reply | typeof NOT_RESIDENT {
    if (command.session === NO_SESSION) return this.#run(command, entry);
    // Below level 3 an entry does not say who named the session.
    if (command.isFromClient || this.#clientSessions.has(command.session)) return this.#inClientSession(command, entry);
    const known = this.#sessions.admit(command.session, command.sequence, command.ackedBelow, this.#context.nowMs);
    if (known !== undefined) return known;
    const reply = this.#run(command, entry);
    if (reply !== NOT_RESIDENT) this.#sessions.store(command.session, command.sequence, command.slot, reply);
    return reply;
  }

  #inClientSession(command: CommandView, entry: Entry): Reply | typeof NOT_RESIDENT {
    const { session, sequence, ackedBelow } = command;
    const known = this.#clientSessions.admit(session, sequence, ackedBelow);
    if (known !== undefined) return known;
    const reply = this.#run(command, entry);
    if (reply !== NOT_RESIDENT) this.#clientSessions.store(session, sequence, reply);
    return reply;
  }

  #run(command: CommandView, entry: Entry): Reply | typeof NOT_RESIDENT {
    const position = this.applied.done;
    this.#unwatched += APPLY_COMMAND_BYTES;
    switch (command.opcode) {
      case Opcode.sessionOpen: {
        assert(position < PLACES, "an entry has fewer commands than places");
        const id = entry.index * PLACES + position;
        const [base] = command.args;
        if (base !== undefined) return this.#clientSessions.open(id, decodeSessionNumber(base));
        this.#sessions.open(id, this.#context.nowMs);
        return { type: "integer", value: id };
      }
      case Opcode.sessionClose: {
        const [id, base] = command.args as [Uint8Array, Uint8Array];
        this.#clientSessions.close(decodeSessionNumber(id), decodeSessionNumber(base));
        return OK;
      }
      case Opcode.time:
        return OK;
      case Opcode.level: {
        const [level, seeds] = command.args;
        const isRaised = this.#level.raise(decodeLevel(level, this.#where(entry)));
        // Once: values of higher levels are hashed by them.
        const isFirst = isRaised && this.#context.level === LEVEL_FIRST;
        if (isFirst && seeds !== undefined) this.#context.values.setSeeds(seeds);
        return OK;
      }
      case Opcode.clearPages:
        this.#context.begin(NO_LIMITS);
        return this.#context.values.clearSome() ? OK : NOT_RESIDENT;
      case Opcode.end:
        this.#context.begin(this.#limits);
        return this.#context.removeEnded(command.slot, command.args[0] as Uint8Array) ? OK : NOT_RESIDENT;
      case Opcode.endMembers:
        return this.#endMembers(command, entry.index * PLACES + position);
      case Opcode.flush:
        // Sessions stay, so that a retry finds the reply; who watches a key that was there finds it gone.
        return this.#flush(command.slot);
      case Opcode.swap: {
        const [one, other] = command.args[0] as Uint8Array;
        this.#databases.swap(one as number, other as number, this.applied.place, this.#context.level);
        this.#context.watch?.allWritten();
        return OK;
      }
      case Opcode.refuse: {
        const [kind, text] = command.args;
        return errorReply(kind === undefined ? "ERR" : utf8(kind), text === undefined ? "refused" : utf8(text));
      }
      default:
        return this.#runOnRows(this.#specOf(command.opcode, entry), command, entry.index, position);
    }
  }

  /** The slot is one of the store, as in all that its index of ends tells. */
  #endMembers({ slot, args }: CommandView, place: number): Reply | typeof NOT_RESIDENT {
    const context = this.#context;
    const [key, max] = args as [Uint8Array, Uint8Array];
    context.version = place;
    context.begin(this.#limits);
    const reply = removeEndedFields(context, slot, key, new ByteReader(max).u32());
    return reply === NOT_RESIDENT ? this.#refusalMaybe() : reply;
  }

  /** At level 1 there is one database. */
  #flush(slot: Slot): Reply {
    const isWhole = !saysAnySlots(slot) || this.#context.level === LEVEL_FIRST;
    const database = isWhole ? undefined : this.#databases.numberOf(databaseOf(slot));
    this.#space.clear(database);
    this.#counts.clear(database);
    this.#context.values.clear(database);
    this.#context.watch?.allWritten();
    return OK;
  }

  #runOnRows(
    spec: CommandSpec & Runs,
    { slot: given, args }: CommandView,
    index: Index,
    position: number,
  ): Reply | typeof NOT_RESIDENT {
    const context = this.#context;
    const slot = this.#databases.placeOf(given);
    if (context.level === LEVEL_FIRST) {
      if (this.#judge.refuses(position)) return VALUES_TOO_LARGE;
      context.version = index;
      context.begin(NO_LIMITS);
      const reply = spec.run(context, slot, args);
      assert(reply !== NOT_RESIDENT, "at level 1 all rows of an entry are in memory while it is applied");
      return reply;
    }
    context.version = index * PLACES + position;
    context.seed = (index * PLACES + position) | 0;
    context.begin(this.#limits);
    context.values.isReplyOwn = spec.isReplyOwn === true;
    this.#scripts.begin(false);
    const reply =
      spec.commandsIn === undefined ? spec.run(context, slot, args) : this.#transactions.run(spec.run, slot, args);
    if (this.#transactions.isWithin) return reply;
    this.#unwatched += this.#limits.workBytesMax - context.workLeft;
    if (reply === NOT_RESIDENT) return this.#refusalMaybe();
    if (this.#scripts.ran) this.#scriptsEnded(spec, reply);
    return reply;
  }

  #scriptsEnded(spec: CommandSpec, reply: Reply): void {
    const effects = this.#scripts.commit();
    // An EXEC that did not take place answers with something else than its replies.
    if (!this.#isOwn || (spec.commandsIn !== undefined && reply.type !== "array")) return;
    for (const effect of effects) this.#onEffect?.(effect);
  }

  /** A command that found everything in memory, and did not end, has met its limits. */
  #refusalMaybe(): Reply | typeof NOT_RESIDENT {
    const context = this.#context;
    if (context.missing.length > 0 || context.keysWanted !== undefined) return NOT_RESIDENT;
    if (context.hasLostPage) return LOST_PAGE;
    mark("machine: command refused by its limits");
    if (context.valuesLeft < 0) return VALUES_TOO_LARGE;
    assert(!context.walk(0), "a command whose rows are in memory ends, or meets a limit");
    return TOO_MUCH_WORK;
  }

  warmReads(reads: readonly Read[], from: number): void {
    if (this.keys >= this.#warmedFromKeys) this.#ahead.warmReads(reads, from);
  }

  read(
    spec: CommandSpec,
    slot: Slot,
    args: readonly Uint8Array[],
    clockMs: number,
    workMax: number,
    seed: number,
    parts?: ReadParts,
  ): Reply | typeof NOT_RESIDENT {
    assert(spec.run !== undefined, "a read is a command that runs on a shard");
    const { logTimeMs } = this.applied;
    const context = this.#context;
    context.judgeBy(logTimeMs, Math.max(logTimeMs, clockMs));
    // What a read answers is in no log: it goes by the rules of today, whatever the shard's level.
    // The reply to WATCH is the exception: it returns in an entry.
    context.level = spec === transactions.watch ? this.level : LEVEL_NEWEST;
    context.seed = seed;
    context.begin(this.#limits);
    context.values.isReplyOwn = spec.isReplyOwn === true;
    const isShort = workMax < this.#limits.workBytesMax;
    if (isShort) context.shorten(workMax);
    context.parts = parts;
    this.#scripts.begin(true);
    parts?.begin(context, this.#scripts);
    const reply = spec.run(context, this.#databases.placeOf(slot), args);
    if (reply !== NOT_RESIDENT) return reply;
    if (parts?.isStopped === true) parts.end(this.#scripts);
    this.#stopped = parts?.isStopped ?? (isShort && context.valuesLeft >= 0 && !context.walk(0));
    return this.#stopped ? reply : this.#refusalMaybe();
  }

  get undecided(): boolean {
    return this.#context.undecided;
  }

  get stopped(): boolean {
    return this.#stopped;
  }

  countRead(): void {
    this.#keyspace.hits += this.#context.found;
    this.#keyspace.misses += this.#context.missed;
    if (this.#scripts.ran) for (const effect of this.#scripts.effects) this.#onEffect?.(effect);
  }

  changedSince(spec: CommandSpec, slot: Slot, args: readonly Uint8Array[], since: number): boolean {
    return changedSince(this.#space, this.#databases, this.applied.index, { spec, slot, args }, since);
  }

  freeze(): void {
    const space = this.#space;
    const put = (name: string, bytes: Uint8Array): void => space.putSystem(name, bytes);
    this.applied.write(put);
    this.#level.writeChanges(put);
    this.#counts.writeChanges(put);
    this.#databases.writeChanges(put);
    const remove = (name: string): void => space.deleteSystem(name);
    this.#sessions.writeChanges(put, remove);
    this.#clientSessions.writeChanges(put, remove);
    if (this.level >= LEVEL_3) this.#clientSessions.removeUnusedClock(remove);
    this.#texts.writeChanges(put, remove);
    this.#context.values.writeChanges(put);
  }

  /** Skipping one that is unknown would make this replica differ from those that know it. */
  #specOf(opcode: number, entry: Entry): CommandSpec & Runs {
    const spec = this.#commands(opcode);
    if (spec?.run !== undefined) return spec as CommandSpec & Runs;
    throw new SherdError("SHERD_ENTRY_UNREADABLE", `${this.#where(entry)}: unknown command ${opcode}.`);
  }

  #where(entry: Entry): string {
    return `shard ${this.#group}, index ${entry.index}`;
  }
}

type Runs = Required<Pick<CommandSpec, "run">>;
