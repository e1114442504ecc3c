import { slot } from "../../base/index.ts";
import { type CommandSpec, NIL, type Reply, searchCommands } from "../../execution/commands/index.ts";
import { type IndexCaller, replyFormOf, withDefaultDialect, withoutDistanceAlias } from "../indexes/index.ts";
import { checkReadOnly } from "../keyspace/index.ts";
import { checkPermission, checkPrefixes } from "./checks/index.ts";
import { InFlightRequest, SEVERAL_SHARDS } from "./requests/index.ts";
import type { Client, SharedState } from "./state/index.ts";

/**
 * An FT command that reads, or FT.CREATE, in flight. Each is ordered like a read of all keys: it waits for the
 * connection's writes and they wait for it, but many can be in flight together.
 *
 * FT.CREATE is such a read because it usually finds that the index exists. Otherwise it is postponed until the earlier
 * commands have their replies. It then sends its write to the coordinator, and the later reads are repeated.
 */
export class IndexRequest extends InFlightRequest {
  readonly #client: Client;
  readonly #shared: SharedState;
  #isNameFree = false;
  #hasWritten = false;
  #aggregate: { discard(): void } | undefined;

  constructor(client: Client, shared: SharedState, spec: CommandSpec, args: readonly Uint8Array[]) {
    super(client, spec, args, slot(0), SEVERAL_SHARDS, false, shared.timer.arrivalUs());
    this.#client = client;
    this.#shared = shared;
  }

  override get isRepeatable(): boolean {
    return !this.#hasWritten;
  }

  /** `RequestSender` calls this each time that it sends the request. */
  start(): void {
    const { spec, args } = this;
    const { indexes } = this.#shared;
    const name = args[0] as Uint8Array;
    const done = (reply: Reply): void => this.complete(reply);
    if (spec === searchCommands.search) indexes.search(this.#searchArgs, this.#caller(), done);
    else if (spec === searchCommands.aggregate) this.#startAggregate(done);
    else if (spec === searchCommands.info) indexes.info(name, this.#caller(), done);
    else if (spec === searchCommands.tagValues) indexes.tagValues(args, this.#caller(), done);
    else if (spec === searchCommands.list) indexes.list(done);
    else if (this.#isNameFree) this.#create();
    else indexes.checkName(name, (error) => (error === undefined ? this.#create() : done(error)));
  }

  get #searchArgs(): readonly Uint8Array[] {
    const args = withDefaultDialect(this.args, this.#shared.settings.searchDialect);
    const expectsValkeySearch = replyFormOf(this.#client) !== this.#client.resp;
    return expectsValkeySearch && this.spec === searchCommands.search ? withoutDistanceAlias(args) : args;
  }

  #startAggregate(done: (reply: Reply) => void): void {
    this.#aggregate?.discard();
    this.#aggregate = this.#shared.indexes.aggregate(this.#searchArgs, this.#caller(), done);
  }

  #caller(): IndexCaller {
    const client = this.#client;
    return {
      resp: replyFormOf(client),
      isUnwanted: () => this.unwanted,
      mayBeUnwanted: () => client.isHalfClosed,
      isRestricted: () => client.user?.keys !== undefined,
      checkPrefixes: (prefixes, writes) => checkPrefixes(client, this.#shared, prefixes, writes),
    };
  }

  #create(): void {
    const { spec, args } = this;
    const client = this.#client;
    const shared = this.#shared;
    this.#isNameFree = true;
    if (client.closed) return this.complete(NIL);
    if (this.unwanted || client.replies.first !== this) return this.postpone(0);
    const command =
      checkPermission(client, shared, spec, args) ??
      checkReadOnly(client, shared.node, spec, args) ??
      shared.indexes.createCommand(args, this.#caller());
    if ("type" in command) return this.complete(command);
    this.#hasWritten = true;
    shared.commandEvents.onStart(client, spec, args);
    shared.indexes.change(command, client, (reply) => {
      shared.commandEvents.onCommand(client, spec, args, reply);
      this.retried();
      this.complete(reply);
    });
  }
}
