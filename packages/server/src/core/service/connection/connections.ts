import { counterStart, LEADER_WAIT_MS } from "../../base/index.ts";
import { databasesOf } from "../../execution/acl/index.ts";
import type { NodeApi } from "../../node/index.ts";
import type { ServerInfo } from "../admin/index.ts";
import { allowsSubscriptions, unblockIfDenied } from "./checks/index.ts";
import { ClientReaper } from "./client-reaper.ts";
import { ClientStatisticsView } from "./client-statistics.ts";
import { Connection } from "./connection.ts";
import { closeClientsAtDemotion } from "./demoted-clients.ts";
import { LocalCommands } from "./handlers/index.ts";
import { type ClientSocket } from "./requests/index.ts";
import { CLIENTS_PER_ITERATION_MIN, type Client, SharedState } from "./state/index.ts";
import { StrandedClients } from "./stranded-clients.ts";

/**
 * All connections of a node, on the RESP port and the cluster port. This class opens them, and notifies them of
 * event-loop iterations, ticks and new cluster maps.
 */
export class Connections extends SharedState {
  readonly reaper: ClientReaper = new ClientReaper(this);
  readonly #localCommands: LocalCommands = new LocalCommands(this, new ClientStatisticsView(this, this.reaper));
  readonly #stranded: StrandedClients = new StrandedClients(this);
  #lastId: number = counterStart("connection id", 20);
  /**
   * Until this time, unauthenticated clients wait for the node to load the ACL users. Undefined before the first tick.
   */
  #usersDeadlineMs: number | undefined;

  constructor(node: NodeApi, serverInfo: ServerInfo) {
    super(node, serverInfo);
    this.access.update(node.map?.users?.list, node.mapIsCurrent);
    this.clusterParameters.update();
    node.onMap(() => this.clusterParameters.update());
    node.onMap(() => this.#onMap());
    closeClientsAtDemotion(this);
    node.onIterationEnd(() => this.#onIterationEnd());
    node.onTick((nowMs) => this.#onTick(nowMs));
  }

  /**
   * Returns undefined if the node has reached `maxclients`. With `redirect`, the connection replies MOVED instead of
   * forwarding.
   */
  open(socket: ClientSocket, redirect: boolean): Connection | undefined {
    if (this.size >= this.settings.clientsMax) {
      this.rejected += 1;
      return undefined;
    }
    this.#lastId += 1;
    this.accepted += 1;
    const connection = new Connection(this.#lastId, socket, redirect, this, this.#localCommands);
    this.clients.set(connection.id, connection);
    return connection;
  }

  /** Returns the time by which the next tick is needed, or undefined if the connections need none. */
  #onTick(nowMs: number): number | undefined {
    this.timer.onTick();
    if (nowMs >= (this.pause.endsMs ?? Number.POSITIVE_INFINITY)) this.unpause();
    this.#usersDeadlineMs ??= nowMs + LEADER_WAIT_MS;
    if (nowMs >= this.#usersDeadlineMs) this.stopAwaitingUsers();
    if (this.isShuttingDown) this.wakeAll();
    this.waits.tick(nowMs);
    this.reaper.tick(nowMs);
    this.#stranded.tick(nowMs);
    this.slow.watch(this.node.latencySources);
    const hasStalled = this.reaper.stalled.tick(nowMs);
    return this.isShuttingDown || hasStalled || this.waits.waiting > 0 ? nowMs : this.pause.endsMs;
  }

  /**
   * Handles a change of the ACL users. The new rules take effect with each client's next command. A client whose user
   * was deleted or disabled is disconnected. A client that connected before the users were loaded is treated as if it
   * had connected now.
   */
  #onMap(): void {
    const { isAwaitingUsers } = this.access;
    if (!this.access.update(this.node.map.users?.list, this.node.mapIsCurrent)) return;
    if (isAwaitingUsers) this.wakeAll();
    for (const client of this.clients.values()) {
      const { user, subscriber } = client;
      const updatedUser = user === undefined ? this.access.anonymousUser : this.access.latestVersionOf(user);
      // A client that has lost its user is disconnected. Merely resetting its authentication would leave it with its
      // subscriptions and its MONITOR.
      const isLockedOut = updatedUser === undefined || (client.needsPassword && updatedUser.nopass);
      if (isLockedOut && user !== undefined) client.revokeAccess();
      else if (updatedUser !== undefined && subscriber !== undefined && !allowsSubscriptions(updatedUser, subscriber))
        client.revokeAccess();
      else client.user = updatedUser;
      if (client.user !== undefined && databasesOf(client.user) !== databasesOf(user))
        client.tracker?.onOtherDatabases();
      if (client.user !== user) unblockIfDenied(client, this);
    }
  }

  #onIterationEnd(): void {
    this.timer.onIterationEnd();
    this.timeSlice.begin();
    if (this.scheduled.length > 0) this.#serveScheduled();
    this.timer.afterIteration();
    this.timeSlice.begin();
  }

  /** Serves the clients in order for one time slice. Those that are left go first in the next iteration. */
  #serveScheduled(): void {
    const { scheduled } = this;
    // Clients with more to do schedule themselves again, for the next iteration.
    this.scheduled = [];
    for (let served = 0; served < scheduled.length; served += 1) {
      if (served >= CLIENTS_PER_ITERATION_MIN && this.timeSlice.isOver) {
        this.scheduled = scheduled.slice(served).concat(this.scheduled);
        return this.node.requestIteration();
      }
      (scheduled[served] as Client).onIterationEnd();
    }
  }
}
