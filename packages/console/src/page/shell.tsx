import { useEffect } from "preact/hooks";
import type { ClusterView, GroupSummary } from "../model/api.ts";
import { escaped, latin1Bytes } from "../model/bytes.ts";
import { clock } from "../model/format.ts";
import { Activity } from "./activity/activity.tsx";
import { Cluster } from "./cluster/cluster.tsx";
import { type Loaded, usePoll, useRoute, useSignedIn } from "./common/hooks.ts";
import { RequestError } from "./common/node.ts";
import { Badge, Empty, Prose } from "./common/parts.tsx";
import { Data } from "./data/data.tsx";
import { Events } from "./events/events.tsx";
import { NoStatus } from "./no-status.tsx";
import { healthOf, Overview } from "./overview/overview.tsx";
import { Indexes } from "./search/indexes.tsx";
import { Terminal } from "./terminal/terminal.tsx";

const STATUS_POLL_MS = 1_000;
const VIEWS: ReadonlyMap<string, string> = new Map([
  ["", "Overview"],
  ["cluster", "Cluster"],
  ["activity", "Activity"],
  ["events", "Events"],
  ["data", "Data"],
  ["search", "Search"],
  ["commands", "Command line"],
]);
const COMMAND_VIEWS = ["data", "search", "commands"];

/** A new leader takes a few seconds to measure its shard. Until then the previous size is shown. */
function withKnownSizes(view: ClusterView, previous: ClusterView | undefined): ClusterView {
  const sizes = new Map(previous?.groups.map(({ group, bytes }) => [group, bytes]));
  const sized = (shard: GroupSummary): GroupSummary =>
    shard.slots.length === 0 ? shard : { ...shard, bytes: shard.bytes ?? sizes.get(shard.group) };
  return { ...view, groups: view.groups.map(sized) };
}

export function Shell({ onSignOut }: { onSignOut(): void }) {
  const { node, session } = useSignedIn();
  const route = useRoute();
  const view = VIEWS.has(route.view) ? route.view : "";
  // A user who may not see the status still has to learn that the node is gone, or that the password has changed.
  const status = usePoll<ClusterView | undefined>(async (previous) => {
    if (session.refusals.status === undefined) return withKnownSizes(await node.get<ClusterView>("status"), previous);
    await node.get("session");
    return undefined;
  }, STATUS_POLL_MS);
  const { value: cluster, error } = status;
  const isRevoked = error instanceof RequestError && error.status === 401;
  useEffect(() => void (isRevoked && onSignOut()), [isRevoked]);
  useEffect(() => {
    document.title = `${VIEWS.get(view)} · ${session.node} · sherd`;
  }, [view]);
  const health =
    error === undefined ? cluster && healthOf(cluster) : ({ tone: "critical", word: "No status" } as const);
  const refusal = session.refusals[COMMAND_VIEWS.includes(view) ? "commands" : view === "events" ? view : "status"];
  return (
    <>
      <header class="top">
        <h1 class="brand">
          <img src="console/icon.svg" alt="" /> sherd
        </h1>
        <nav aria-label="Views">
          {[...VIEWS].map(([name, label]) => (
            <a href={`#/${name}`} aria-current={name === view ? "page" : undefined}>
              {label}
            </a>
          ))}
        </nav>
        <div class="tools">
          <span role="status">{health && <Badge tone={health.tone}>{health.word}</Badge>}</span>
          <span class="muted who" title={`sherd ${session.version}`}>
            {escaped(latin1Bytes(session.user))} on {session.node}
          </span>
          <button type="button" class="quiet" onClick={onSignOut}>
            {node.isSignedIn ? "Sign out" : "Sign in"}
          </button>
        </div>
      </header>
      <Alert status={status} showsFindings={view === ""} />
      <main class={error === undefined ? undefined : "stale"}>
        {refusal !== undefined &&
          view !== "activity" &&
          (view === "" || view === "cluster" ? <NoStatus /> : <Empty>{refusal}</Empty>)}
        {view === "" && cluster && <Overview cluster={cluster} />}
        {view === "cluster" && cluster && <Cluster cluster={cluster} />}
        {view === "activity" && <Activity cluster={cluster} />}
        {view === "events" && refusal === undefined && <Events kind={route.parameters.get("kind") ?? ""} />}
        {view === "data" && refusal === undefined && (
          <Data cluster={cluster} parameters={route.parameters} isDown={error !== undefined || cluster?.ok === false} />
        )}
        {view === "search" && refusal === undefined && <Indexes parameters={route.parameters} />}
        {session.refusals.commands === undefined && <Terminal isShown={view === "commands"} />}
      </main>
    </>
  );
}

/** Says on every view that the node or a quorum is gone. */
function Alert({
  status,
  showsFindings,
}: {
  readonly status: Loaded<ClusterView | undefined>;
  showsFindings: boolean;
}) {
  const { session } = useSignedIn();
  const { value: cluster, error } = status;
  const worst = cluster?.findings[0];
  if (error === undefined) {
    return worst?.severity !== "critical" || showsFindings ? null : (
      <p class="alert" role="alert">
        <strong>{worst.text}</strong> <Prose text={worst.advice ?? ""} />
      </p>
    );
  }
  const isSilent = error instanceof RequestError && error.status === 0;
  const others = cluster?.nodes.filter(({ name, state }) => name !== session.node && state !== "unreachable") ?? [];
  return (
    <p class="alert" role="alert">
      <strong>{isSilent ? `${session.node} does not answer.` : error.message}</strong> The console keeps trying.
      {cluster && ` This is the state of ${clock(cluster.nowMs)}.`}
      {others.length > 0 && " Other consoles:"}
      {others.slice(0, 5).map(({ name, addresses: { host, httpPort } }) => (
        <a href={`//${host.includes(":") ? `[${host}]` : host}:${httpPort}/${location.hash}`}>{name}</a>
      ))}
    </p>
  );
}
