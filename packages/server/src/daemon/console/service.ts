import { commandsOf, denialOf, mayRunOnKey, type User } from "../../core/execution/acl/index.ts";
import type { CommandSpec } from "../../core/execution/commands/index.ts";
import type { NodeApi } from "../../core/node/index.ts";
import type { Connections } from "../../core/service/connection/index.ts";
import {
  type ConsolePolicy,
  checkMemberAction,
  commandOfTopic,
  isOnThisHost,
  isTopic,
  memberActionOf,
  TOPICS,
  type Topic,
} from "../../core/service/console/index.ts";
import { EVENT_KINDS, isEventKind } from "../../core/service/event-log/index.ts";
import { passwordHashIn, userFor } from "../../front/credentials.ts";
import { type Admitted, type ConsoleRequest, type ConsoleService, Refused } from "../../front/index.ts";
import { type EventService } from "../event-log/index.ts";
import type {
  ClusterAction,
  ClusterView,
  CollectedReports,
  EventsView,
  Permissions,
  PlanCheck,
  Session,
} from "./api.ts";
import { clusterViewOf } from "./cluster-view.ts";
import type { ReportCollector } from "./report-collector.ts";

/** Every user may run HELLO, so checking it only authenticates. */
const HELLO = commandsOf("hello")?.[0] as CommandSpec;
const EVENTS = commandsOf("sherd.events")?.[0] as CommandSpec;
/** The commands with which the page changes keys. */
const CHANGING = `watch multi exec eval unlink expire set setrange hset hsetex hdel rpush lset lrem sadd srem zadd zrem
  xadd xdel json.set json.del json.arrappend bf.reserve bf.add`
  .split(/\s+/)
  .flatMap((name) => commandsOf(name) ?? []);
const ACTIONS: readonly ClusterAction[] = [
  "drain-node",
  "fill-node",
  "remove-node",
  "replace-node",
  "reshard",
  "rebalance",
  "cancel-reshard",
];
/** The number of events that the page gets each time it asks. */
const EVENTS_SHOWN_MAX = 500;

const SIGN_IN = new Refused(401, "The user name or the password is wrong.");
const LOADING = new Refused(
  503,
  "The node has not loaded the users since it started, which needs a quorum of the cluster map. Try again shortly.",
);

/** The kind of access that a request needs. `status` covers only what `/status` and `/metrics` also reveal. */
type Scope = "status" | "data";
const scopeOf = (topic: Topic): Scope => (commandOfTopic(topic).name === "info" ? "status" : "data");
const needs = ({ name }: CommandSpec): string =>
  `This needs permission to run ${name.replace("|", " ").toUpperCase()}.`;
const mayTake = (user: User, action: ClusterAction): boolean =>
  denialOf(user, commandsOf(`cluster|${action}`)?.[0] as CommandSpec, []) === undefined;

/** Checks and answers the requests of the console. */
export class NodeConsole implements ConsoleService {
  readonly #node: NodeApi;
  readonly #connections: Connections;
  readonly #policy: ConsolePolicy;
  readonly #collector: ReportCollector;
  readonly #eventCollector: Pick<EventService, "collect">;

  constructor(
    connections: Connections,
    policy: ConsolePolicy,
    collector: ReportCollector,
    events: Pick<EventService, "collect">,
  ) {
    this.#node = connections.node;
    this.#connections = connections;
    this.#policy = policy;
    this.#collector = collector;
    this.#eventCollector = events;
  }

  admitToFiles(request: ConsoleRequest): Refused | undefined {
    const refusal = this.#policy.hostRefusalOf(request);
    return refusal === undefined ? undefined : new Refused(403, refusal);
  }

  admitToCommands(request: ConsoleRequest): Refused | Admitted {
    const user = this.#admit(request, HELLO, "data");
    if (user instanceof Refused) return user;
    const passwordHash = passwordHashIn(request.authorization, this.#connections.access);
    return { user, passwordHash, needsPassword: this.#policy.needsPassword(request), isRemote: !isOnThisHost(request) };
  }

  async answer(request: ConsoleRequest, route: string, query: URLSearchParams): Promise<unknown> {
    if (route === "session") return this.#session(request);
    if (route === "commands") {
      // A page cannot read why its WebSocket was refused, so it asks here.
      const admitted = this.admitToCommands(request);
      return admitted instanceof Refused ? admitted : {};
    }
    if (route === "permissions") return this.#permissions(request);
    if (route === "plan") return this.#plan(request, query);
    if (route === "events") return this.#events(request, query.get("kind") || undefined);
    if (!isTopic(route)) return new Refused(404, "The console has no such route.");
    const user = this.#admit(request, commandOfTopic(route), scopeOf(route));
    if (user instanceof Refused) return user;
    if (route === "status") return this.#status();
    const afterMs = Number(query.get("after"));
    return Number.isSafeInteger(afterMs) ? this.#collect(route, afterMs) : new Refused(400, "`after` must be a time.");
  }

  onError(error: unknown): void {
    this.#node.warnRateLimited("console", "a request of the console failed", { error: String(error) });
  }

  /** The origin is checked first, so that another website can neither try passwords nor fill the ACL log. */
  #admit(request: ConsoleRequest, spec: CommandSpec, scope: Scope): Refused | User {
    const foreign = this.#policy.hostRefusalOf(request) ?? this.#policy.originRefusalOf(request);
    if (foreign !== undefined) return new Refused(403, foreign);
    const { authorization, address, port } = request;
    // As on `/status`, the last known users suffice for the status. Data needs the current ones.
    const requester = {
      authorization,
      address: `${address}:${port}`,
      protocol: scope === "status" ? "HTTP" : "console",
    };
    const user = userFor(this.#node, this.#connections.access, requester, spec, []);
    if (user === "unauthenticated") return SIGN_IN;
    if (user === "loading") return LOADING;
    if (typeof user === "string") return new Refused(403, needs(spec));
    const refusal = scope === "data" ? this.#policy.dataRefusalOf(user, request) : undefined;
    return refusal === undefined ? user : new Refused(403, refusal);
  }

  /**
   * Tells the web page what the user may not do. The page then sends no such requests, which would fill the ACL log.
   */
  #session(request: ConsoleRequest): Refused | Session {
    const user = this.#admit(request, HELLO, "status");
    if (user instanceof Refused) return user;
    const noData = this.#policy.dataRefusalOf(user, request);
    const refusals: Session["refusals"] = noData === undefined ? {} : { commands: noData };
    for (const topic of TOPICS) {
      const spec = commandOfTopic(topic);
      if (denialOf(user, spec, []) !== undefined) refusals[topic] = needs(spec);
      else if (noData !== undefined && scopeOf(topic) === "data") refusals[topic] = noData;
    }
    const noEvents = denialOf(user, EVENTS, []) === undefined ? noData : needs(EVENTS);
    if (noEvents !== undefined) refusals.events = noEvents;
    const node = this.#nameOf(this.#node.id);
    const actions = noData === undefined ? ACTIONS.filter((action) => mayTake(user, action)) : [];
    const { version } = this.#connections.serverInfo;
    return { user: user.name, node, version, refusals, actions, eventKinds: EVENT_KINDS };
  }

  /** ACL DRYRUN would tell the same, but only administrators may run it. */
  #permissions(request: ConsoleRequest): Refused | Permissions {
    const user = this.#admit(request, HELLO, "data");
    if (user instanceof Refused) return user;
    const key = request.key && Buffer.from(request.key, "base64").toString("latin1");
    return { commands: CHANGING.filter((spec) => mayRunOnKey(user, spec, key)).map(({ name }) => name) };
  }

  #plan(request: ConsoleRequest, query: URLSearchParams): Refused | PlanCheck {
    const known = memberActionOf(query.get("action") ?? "");
    if (known === undefined) return new Refused(400, "The console has no such action.");
    const user = this.#admit(request, known.spec, "data");
    return user instanceof Refused
      ? user
      : { obstacle: checkMemberAction(known.action, query.get("node") ?? "", this.#node) };
  }

  async #events(request: ConsoleRequest, kind: string | undefined): Promise<Refused | EventsView> {
    const user = this.#admit(request, EVENTS, "data");
    if (user instanceof Refused) return user;
    if (kind !== undefined && !isEventKind(kind)) return new Refused(400, "There is no such kind of event.");
    const { events, missing } = await this.#eventCollector.collect({ count: EVENTS_SHOWN_MAX + 1, kind });
    return { events: events.slice(0, EVENTS_SHOWN_MAX), missing, hasMore: events.length > EVENTS_SHOWN_MAX };
  }

  async #status(): Promise<ClusterView> {
    return clusterViewOf(this.#node, await this.#collector.collect("status", 0), Date.now());
  }

  async #collect<T extends Topic>(topic: T, afterMs: number): Promise<CollectedReports<T>> {
    const replies = await this.#collector.collect(topic, afterMs);
    const reports: CollectedReports<T>["reports"][number][] = [];
    const missing: string[] = [];
    for (const [id, report] of replies) {
      if (typeof report === "string") missing.push(this.#nameOf(id));
      else reports.push({ node: this.#nameOf(id), report });
    }
    return { nowMs: Date.now(), reports, missing };
  }

  #nameOf(id: NodeApi["id"]): string {
    return this.#node.map.nodes.get(id)?.name ?? id;
  }
}
