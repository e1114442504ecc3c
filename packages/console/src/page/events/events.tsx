import { useState } from "preact/hooks";
import type { EventsView } from "../../model/api.ts";
import { count, dateAndTime } from "../../model/format.ts";
import { usePoll, useSignedIn } from "../common/hooks.ts";
import { Badge, Card, Empty, Failure, Pager, Prose, Table } from "../common/parts.tsx";

const POLL_MS = 3_000;
const PAGE_ROWS = 50;
const TONES = { done: "good", refused: "notice", unknown: "warning", started: "notice" } as const;
const COLUMNS = ["Time", "Event", "Outcome", "User", "Address", "Node", "Shard"];

/** An empty `kind` selects all events. */
export function Events({ kind }: { readonly kind: string }) {
  const { session } = useSignedIn();
  const filter = (
    <select
      aria-label="Kind"
      value={kind}
      onChange={({ currentTarget }) => location.assign(`#/events?kind=${currentTarget.value}`)}
    >
      <option value="">All kinds</option>
      {session.eventKinds.map((name) => (
        <option value={name}>{name}</option>
      ))}
    </select>
  );
  return (
    <Card title="Events" note="newest first" tools={filter}>
      <EventList key={kind} kind={kind} />
    </Card>
  );
}

function EventList({ kind }: { readonly kind: string }) {
  const { node } = useSignedIn();
  const { value, error } = usePoll(() => node.get<EventsView>(`events?${new URLSearchParams({ kind })}`), POLL_MS);
  const [chosen, setPage] = useState(0);
  if (value === undefined) return <Empty>{error?.message ?? "Loading …"}</Empty>;
  const { events, missing, hasMore } = value;
  const pages = Math.ceil(events.length / PAGE_ROWS);
  const page = Math.min(chosen, pages - 1);
  return (
    <>
      <Failure error={error} />
      {missing.length > 0 && <p class="failure">The latest events of {missing.join(", ")} may be missing.</p>}
      {events.length === 0 ? (
        <Empty>No events.</Empty>
      ) : (
        <Table label="Events" columns={COLUMNS} minor={[3, 4, 5, 6, 7]}>
          {events.slice(page * PAGE_ROWS, (page + 1) * PAGE_ROWS).map((event) => (
            <Row event={event} />
          ))}
        </Table>
      )}
      {hasMore && page === pages - 1 && (
        <p class="muted">
          <Prose text="For older events, choose a kind or run `sherd events` with `--count`." />
        </p>
      )}
      {pages > 1 && (
        <Pager
          label={`Page ${page + 1} of ${pages}`}
          onPrevious={page > 0 ? () => setPage(page - 1) : undefined}
          onNext={page < pages - 1 ? () => setPage(page + 1) : undefined}
        />
      )}
    </>
  );
}

function Row({ event }: { readonly event: EventsView["events"][number] }) {
  const { atMs, firstAtMs, group, text, error, outcome, user, address, node } = event;
  const shard = group === 0 ? "meta" : group;
  return (
    <tr class="event">
      <td title={new Date(atMs).toISOString()}>{dateAndTime(atMs)}</td>
      <td class="text">
        <span class={outcome && "mono"}>{text}</span>
        {event.count > 1 && (
          <p class="muted">
            {count(event.count)} times since {dateAndTime(firstAtMs)}
          </p>
        )}
        {error && <p class="muted">{error}</p>}
        <p class="muted summary">
          {[outcome, user, address, node, shard && `shard ${shard}`].filter(Boolean).join(" · ")}
        </p>
      </td>
      <td>{outcome && <Badge tone={TONES[outcome]}>{outcome}</Badge>}</td>
      <td class="bytes">{user}</td>
      <td class="mono">{address}</td>
      <td>{node}</td>
      <td>{shard}</td>
    </tr>
  );
}
