import { parseAggregateOptions } from "../../aggregation/index.ts";
import { latin1, latin1Bytes, u32At } from "../../base/index.ts";
import type { User } from "../../execution/acl/index.ts";
import { SlicedTasks } from "../../execution/admission/index.ts";
import {
  type CommandSpec,
  type ErrorReply,
  err,
  errorReply,
  INDETERMINATE,
  INDEX_EXISTS,
  indexCatalog,
  NO_INDEX_TO_DROP,
  noSuchIndex,
  Outcome,
  parseOrError,
  type Reply,
  searchCommands,
  searchError,
} from "../../execution/commands/index.ts";
import { SEARCH_MS_MAX } from "../../execution/state-machine/index.ts";
import type { NodeApi } from "../../node/index.ts";
import { NAME_BYTES_MAX, parseDefinition, parseSearchOptions } from "../../search/index.ts";
import type { Dispatcher, ShardCommand } from "../dispatch/index.ts";
import type { KeyspaceClient } from "../keyspace/index.ts";
import { Aggregate, type AggregateDependencies } from "./aggregate.ts";
import type { IndexCaller } from "./caller.ts";
import {
  BUILD_WAIT_MS,
  ClusterSearch,
  isNoSuchIndex,
  type SearchCompletion,
  type SearchDependencies,
  type SearchPlan,
} from "./cluster-search.ts";
import { CursorCommands } from "./cursor-commands.ts";
import { Cursors } from "./cursors.ts";
import { amendCommand, changeIndexes, dropCommand, findIndex, listIndexes } from "./definitions.ts";
import { DocumentDeletion } from "./delete-documents.ts";
import { collectInfo, UNKNOWN_INDEX } from "./info.ts";
import { resp2Builder, resp3Builder } from "./search-reply.ts";
import { tagValuesPlan } from "./tag-values.ts";

type Args = readonly Uint8Array[];
type Done = (reply: Reply) => void;

/** The first sentence is that of Redis. */
const OTHER_DATABASE = searchError("Cannot create index on db != 0. The FT commands work only in database 0");

/** The client of a command that changes an index. Its user may change while documents are being deleted. */
export interface ChangingCaller extends IndexCaller {
  readonly client: KeyspaceClient & { readonly user: User | undefined };
  /** Returns an error if the client may no longer send the command. */
  recheck(): ErrorReply | undefined;
}

/** The FT commands of one node. Each method calls `done` once, possibly before it returns. */
export class Indexes {
  readonly cursorCommands: CursorCommands;
  readonly #node: NodeApi;
  readonly #dispatcher: Dispatcher;
  readonly #searches: SearchDependencies;
  readonly #aggregates: AggregateDependencies;

  constructor(node: NodeApi, dispatcher: Dispatcher, randomBytes: (count: number) => Uint8Array) {
    this.#node = node;
    this.#dispatcher = dispatcher;
    const running = new Set<ClusterSearch>();
    let prefix: string | undefined;
    let rounds = 0;
    const newId = (): string => {
      prefix ??= String.fromCharCode(...randomBytes(12));
      rounds += 1;
      return prefix + rounds.toString(36);
    };
    this.#searches = { node, running, newId, merges: new SlicedTasks(node.admission, () => node.nowMs) };
    const pool = node.aggregationMemory;
    const cursors = new Cursors(node, pool, randomBytes);
    this.cursorCommands = new CursorCommands(node, cursors);
    const newSeed = (): number => u32At(randomBytes(4), 0);
    this.#aggregates = { searches: this.#searches, pool, cursors, newSeed };
    node.onTick((nowMs) => {
      if (running.size === 0) return undefined;
      for (const search of Array.from(running)) if (running.has(search)) search.tick(nowMs);
      return nowMs;
    });
  }

  /** Returns an error if no FT command can run in this database. The caller must check this first. */
  refusal(database: number): ErrorReply | undefined {
    return database === 0 ? undefined : OTHER_DATABASE;
  }

  list(done: Done): void {
    listIndexes(this.#node, done);
  }

  search(args: Args, caller: IndexCaller, done: Done): void {
    const options = this.#parse(parseSearchOptions, args, "ft.search");
    if ("type" in options) return done(options);
    const { offset, count, hasContent, isDescending } = options;
    const builder = caller.resp === 2 ? resp2Builder : resp3Builder;
    const plan: SearchPlan = {
      args,
      offset,
      count,
      hasContent,
      isDescending,
      isForClient: true,
      timeoutMs: options.timeoutMs ?? SEARCH_MS_MAX,
      buildWaitMs: BUILD_WAIT_MS,
      newReply: (total) => builder(total, options),
    };
    this.#runIfAllowed(plan, caller, done);
  }

  tagValues([name, field]: Args, caller: IndexCaller, done: Done): void {
    const plan = tagValuesPlan((name as Uint8Array).subarray(0, NAME_BYTES_MAX + 1), field as Uint8Array, caller.resp);
    this.#runIfAllowed(plan, caller, (reply) => done(isNoSuchIndex(reply) ? NO_INDEX_TO_DROP : reply));
  }

  #runIfAllowed(plan: SearchPlan, caller: IndexCaller, done: Done): void {
    if (!caller.isRestricted()) return this.#run(plan, caller, done);
    const name = plan.args[0] as Uint8Array;
    // Results name their prefixes. But a shard's error, or the time that it takes, would also show what matches.
    findIndex(this.#node, name, (index) => {
      if (index === undefined || "type" in index) return done(index ?? noSuchIndex(latin1(name)));
      const denied = caller.checkPrefixes(index.schema.prefixes, false);
      if (denied === undefined) this.#run(plan, caller, done);
      else done(denied);
    });
  }

  aggregate(args: Args, caller: IndexCaller, done: Done): Aggregate | undefined {
    const options = this.#parse(parseAggregateOptions, args, "ft.aggregate");
    if ("type" in options) {
      done(options);
      return undefined;
    }
    const aggregate = new Aggregate(this.#aggregates, options, caller, done);
    aggregate.start();
    return aggregate;
  }

  info(name: Uint8Array, caller: IndexCaller, done: Done): void {
    findIndex(this.#node, name, (index) => {
      if (index === undefined || "type" in index) return done(index ?? UNKNOWN_INDEX);
      const denied = caller.checkPrefixes(index.schema.prefixes, false);
      if (denied !== undefined) return done(denied);
      // The alias may have been moved meanwhile, and its old index dropped.
      const isAlias = index.name !== latin1(name);
      const finish: Done = (reply) =>
        isAlias && reply === UNKNOWN_INDEX ? this.info(name, caller, done) : done(reply);
      const asker = { ...caller, cursors: this.#aggregates.cursors.countsOf(index.name) };
      collectInfo(this.#node, index, asker, (plan, counted) => this.#run(plan, caller, counted), finish);
    });
  }

  /** The first step of FT.CREATE, which is only a read. `done` gets undefined if the name is free. */
  checkName(name: Uint8Array, done: (error: ErrorReply | undefined) => void): void {
    findIndex(this.#node, name, (found) => done(found === undefined || "type" in found ? found : INDEX_EXISTS));
  }

  /** Returns the coordinator's command for the arguments of FT.CREATE, or an error. */
  createCommand(args: Args, caller: Pick<IndexCaller, "checkPrefixes">): ShardCommand | ErrorReply {
    const index = this.#parse(parseDefinition, args, "ft.create");
    if ("type" in index) return index;
    return caller.checkPrefixes(index.schema.prefixes, false) ?? { spec: indexCatalog.create, args: index.args };
  }

  change(command: ShardCommand, client: KeyspaceClient, done: Done): void {
    changeIndexes(this.#node, client, command, done);
  }

  /** Runs FT.ALTER or a command for aliases. */
  amend(spec: CommandSpec, args: Args, caller: ChangingCaller, done: Done): void {
    // The coordinator decides, but only a check on this node leaves an entry in the ACL log.
    const checkThenSend = ([name, ...others]: Args): void => {
      if (name === undefined) {
        const command = caller.recheck() ?? amendCommand(spec, args, caller.client.user);
        return "type" in command ? done(command) : this.change(command, caller.client, done);
      }
      findIndex(this.#node, name, (index) => {
        const error =
          index === undefined || "type" in index ? index : caller.checkPrefixes(index.schema.prefixes, false);
        if (error === undefined) checkThenSend(others);
        else done(error);
      });
    };
    const names = spec === searchCommands.alter ? args.slice(0, 1) : args;
    checkThenSend(caller.isRestricted() ? names : []);
  }

  drop(nameOrAlias: Uint8Array, deletesDocuments: boolean, caller: ChangingCaller, done: Done): void {
    const dropNow = (name: Uint8Array, then: Done): void =>
      this.change(dropCommand(name, caller.client.user), caller.client, then);
    findIndex(this.#node, nameOrAlias, (index) => {
      if (index === undefined || "type" in index) return done(index ?? NO_INDEX_TO_DROP);
      const denied = caller.isRestricted() ? caller.checkPrefixes(index.schema.prefixes, deletesDocuments) : undefined;
      if (denied !== undefined) return done(denied);
      if (!deletesDocuments) return dropNow(nameOrAlias, done);
      // An alias may move while the documents are being deleted.
      const name = latin1Bytes(index.name);
      const outcome = new Outcome("write");
      const finish = (reply: Reply): void =>
        done(reply.type === "error" ? outcome.finalReply(reply, partlyDeleted(reply)) : reply);
      this.#deleteDocuments(name, index.schema.prefixes, caller, outcome, (error) => {
        if (error === undefined) dropNow(name, finish);
        else finish(isNoSuchIndex(error) ? NO_INDEX_TO_DROP : error);
      });
    });
  }

  #deleteDocuments(
    name: Uint8Array,
    prefixes: readonly string[],
    caller: ChangingCaller,
    outcome: Outcome,
    done: (error: ErrorReply | undefined) => void,
  ): void {
    const searcher: IndexCaller = {
      ...caller,
      checkPrefixes(found) {
        // The name may have been given to an index of other keys meanwhile.
        const isSame = found.length === prefixes.length && found.every((prefix, at) => prefix === prefixes[at]);
        return isSame ? caller.checkPrefixes(found, true) : NO_INDEX_TO_DROP;
      },
    };
    const deps = {
      node: this.#node,
      dispatcher: this.#dispatcher,
      client: caller.client,
      outcome,
      search: (plan: SearchPlan, then: Done): void => this.#run(plan, searcher, then),
      check: (): ErrorReply | undefined =>
        caller.isUnwanted() ? CLIENT_GONE : (caller.recheck() ?? caller.checkPrefixes(prefixes, true)),
    };
    new DocumentDeletion(deps, name, done).start();
  }

  #run(plan: SearchPlan, caller: IndexCaller, done: SearchCompletion): void {
    new ClusterSearch(this.#searches, plan, caller, done).start();
  }

  #parse<Parsed>(parse: (args: Args) => Parsed, args: Args, command: string): Parsed | ErrorReply {
    try {
      return parseOrError(parse, args);
    } catch (error) {
      return this.#node.exceptions.contain(error, "arguments", command);
    }
  }
}

const CLIENT_GONE = err("the client has disconnected");

const partlyDeleted = ({ kind, text }: ErrorReply): ErrorReply =>
  errorReply(
    INDETERMINATE.kind,
    `documents have been deleted, but the command then failed with: ${kind} ${text}. Send it again if the index still exists.`,
  );
