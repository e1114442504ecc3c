import { type Address, addressName } from "@sherd/client";
import { SherdError } from "../../../core/base/index.ts";
import { Info } from "../store/info.ts";
import { fieldsOf, textOf } from "../store/replies.ts";
import { leadersOf, type Store } from "../store/store.ts";

/*
 * Only a master is known to have all writes. A replica cannot prove that it has them: a stalled link stays "up" until
 * `repl-timeout`, the master's heartbeats carry no time, and in a chain the fault may be on any link. Its master is not
 * asked either, because the user has not named that server, which would get the replica's password.
 */

export interface RoleOptions {
  /** The user accepts that a replica may lack writes. */
  readonly allowReplica?: boolean | undefined;
}

/** What one server says about itself at one moment. */
interface Role {
  readonly server: Address;
  /** Undefined if the server does not tell. */
  readonly isMaster: boolean | undefined;
  readonly info: Info;
}

/** Proves that the servers of a Redis or a Redis Cluster were masters from the first read to the last. */
export class RoleWatch {
  readonly #store: Store;
  readonly #first: readonly Role[];

  private constructor(store: Store, first: readonly Role[]) {
    this.#store = store;
    this.#first = first;
  }

  /**
   * Call this before the first read. Throws for a server that may be a replica, unless that is allowed.
   * sherd's reads need no such proof.
   */
  static async begin(store: Store, { allowReplica }: RoleOptions): Promise<RoleWatch> {
    const { kind, slots } = store.topology;
    const servers = kind === "sherd" ? [] : kind === "single" ? [store.address] : leadersOf(slots);
    const roles = await Promise.all(servers.map((server) => roleOf(store, server)));
    for (const role of roles) {
      if (role.isMaster === true) continue;
      const [detail, advice] =
        role.isMaster === false
          ? [`${describeReplica(role)}, so it may lack writes, even if its link seems to be up.`, NAME_MASTER]
          : [
              `${addressName(role.server)} does not tell its role, so it may be a replica that lacks writes.`,
              ALLOW_INFO,
            ];
      if (allowReplica !== true) throw new SherdError("SHERD_OPERATION_FAILED", detail, { advice });
      store.notify(`warning: ${detail}\n`);
    }
    return new RoleWatch(store, roles);
  }

  /** Whether a replica was allowed, and is being read. */
  get readsReplica(): boolean {
    return this.#first.some(({ isMaster }) => isMaster === false);
  }

  /** Call this after the last read, and before the result counts as complete. Throws if a server has changed its role. */
  async end(): Promise<void> {
    for (const first of this.#first) {
      const change = changeBetween(first, await roleOf(this.#store, first.server));
      if (change === undefined) continue;
      const detail = `${addressName(first.server)} ${change} while it was read, so the result may lack writes.`;
      throw new SherdError("SHERD_OPERATION_FAILED", detail, { advice: READ_AGAIN });
    }
  }
}

const NAME_MASTER =
  "Run the command with the address of the master. If the master is lost, or if missing writes do not matter, pass --allow-replica.";
const ALLOW_INFO =
  "Name a master that answers INFO or HELLO. If you know that this server is a master, or a proxy that reads only from masters, pass --allow-replica.";
const READ_AGAIN =
  "Run the command again with the address of the current master. A copy without --follow then needs --replace, or an empty target.";

/** HELLO needs no permission, so it serves a user who may not run INFO. */
async function roleOf(store: Store, server: Address): Promise<Role> {
  const ask = (command: string) =>
    store.retry(() => store.withConnection(server, (connection) => connection.call([command])));
  const info = new Info(await ask("INFO"));
  const role = info.field("role") ?? textOf(fieldsOf(await ask("HELLO")).get("role"));
  return { server, isMaster: role === "" ? undefined : role === "master" || role === "primary", info };
}

function describeReplica({ server, info }: Role): string {
  const [host, port] = [info.field("master_host"), info.integer("master_port")];
  const master = host === undefined || port === undefined ? "" : ` of ${addressName({ host, port })}`;
  return `${addressName(server)} is a replica${master}`;
}

function changeBetween(first: Role, last: Role): string | undefined {
  const differs = (name: string): boolean => first.info.field(name) !== last.info.field(name);
  if (first.isMaster === true && last.isMaster === false) return "has become a replica";
  if (differs("run_id")) return "has restarted or was replaced";
  // During FAILOVER the clients are paused, so they only seem to have stopped.
  if ((last.info.field("master_failover_state") ?? "no-failover") !== "no-failover") return "has begun a failover";
  // A promotion keeps the former replication id as the second one. A master also takes a new id when it creates or frees
  // its backlog, but then has no second one.
  const hasInherited = /[^0]/.test(last.info.field("master_replid2") ?? "");
  const isOtherHistory = differs("master_replid") && (hasInherited || last.isMaster === false);
  return isOtherHistory ? "has taken part in a failover" : undefined;
}
