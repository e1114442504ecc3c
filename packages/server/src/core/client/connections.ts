import type { ServerFacts } from "../admin/index.ts";
import { LEADERLESS_HOLD_MS } from "../base/index.ts";
import type { NodeApi } from "../node/index.ts";
import { LocalAnswers } from "./answers/index.ts";
import { Connection } from "./connection.ts";
import { Figures } from "./figures.ts";
import { mayListen } from "./refusals/index.ts";
import type { ClientSocket } from "./requests/index.ts";
import { Shared } from "./state/index.ts";
import { Upkeep } from "./upkeep.ts";

/** All client connections of a node, over both RESP ports: opens them, and tells them of passes, ticks and new maps. */
export class Connections extends Shared {
  readonly upkeep: Upkeep = new Upkeep(this);
  readonly #answers: LocalAnswers = new LocalAnswers(this, new Figures(this, this.upkeep));
  #lastId = 0;
  /** Until when strangers wait to be known; undefined before the first tick. */
  #decidedByMs: number | undefined;

  constructor(node: NodeApi, facts: ServerFacts) {
    super(node, facts);
    this.access.update(node.map?.users?.list, node.mapIsCurrent);
    node.onMap(() => this.#onMap());
    node.onPassEnd(() => this.#onPassEnd());
    node.onTick((nowMs) => this.#onTick(nowMs));
  }

  /** Undefined when the node has as many connections as it takes. `redirect`: the port answers MOVED, not forwards. */
  open(socket: ClientSocket, redirect: boolean): Connection | undefined {
    if (this.size >= this.settings.clientsMax) {
      this.rejected += 1;
      return undefined;
    }
    this.#lastId += 1;
    this.accepted += 1;
    const connection = new Connection(this.#lastId, socket, redirect, this, this.#answers);
    this.clients.set(connection.id, connection);
    return connection;
  }

  #onTick(nowMs: number): number | undefined {
    this.timer.onTick();
    if (nowMs >= (this.pause.endsMs ?? Number.POSITIVE_INFINITY)) this.unpause();
    this.#decidedByMs ??= nowMs + LEADERLESS_HOLD_MS;
    if (nowMs >= this.#decidedByMs) this.stopDeciding();
    if (this.retiring) this.wakeAll();
    this.waits.tick(nowMs);
    this.upkeep.tick(nowMs);
    this.slow.watch(this.node.latencySources);
    const hasStalled = this.upkeep.stalled.tick(nowMs);
    return this.retiring || hasStalled || this.waits.waiting > 0 ? nowMs : this.pause.endsMs;
  }

  /**
   * Rules count from the next command on; whose user is gone, or switched off, is closed. Who came before the users were
   * known for sure is who he would be now.
   */
  #onMap(): void {
    const { undecided } = this.access;
    if (!this.access.update(this.node.map.users?.list, this.node.mapIsCurrent)) return;
    if (undecided) this.wakeAll();
    for (const client of this.clients.values()) {
      const { user, subscriber } = client;
      const now = user === undefined ? this.access.initial : this.access.renewed(user);
      if (now === undefined && user !== undefined) client.dismiss();
      else if (now !== undefined && subscriber !== undefined && !mayListen(now, subscriber)) client.dismiss();
      else client.user = now;
    }
  }

  #onPassEnd(): void {
    this.timer.onPassEnd();
    this.turn.begin();
    if (this.listed.length > 0) {
      const { listed } = this;
      // Clients with more to do are listed again, for the next pass.
      this.listed = [];
      for (const client of listed) client.onPassEnd();
    }
    this.timer.onPassOver();
    this.turn.begin();
  }
}
