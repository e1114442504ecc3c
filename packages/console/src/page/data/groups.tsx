import { useMemo, useState } from "preact/hooks";
import { bytesEqual, latin1, preview } from "../../model/bytes.ts";
import { PAGE_ROWS } from "../../model/commands.ts";
import { count, duration, timeOfId } from "../../model/format.ts";
import { pendingPages, readGroups } from "../../model/groups.ts";
import { useLoad } from "../common/hooks.ts";
import { Marked } from "../common/marked.tsx";
import { Empty, Failure, Table } from "../common/parts.tsx";
import { type Database, useDatabase, usePages } from "./database.ts";
import { NumberedPager } from "./values.tsx";

const COLUMNS = ["Consumer group", ">Lag", ">Pending", ">Consumers", ">Last delivered ID"];

const PENDING_COLUMNS = ["Pending ID", "Time", "Consumer", ">Idle", ">Deliveries"];

interface Props {
  readonly database: Database;
  readonly keyBytes: Uint8Array;
  readonly version: number;
}

export function Groups({ database, keyBytes, version }: Props) {
  const [chosen, setChosen] = useState<Uint8Array>();
  const { value: groups = [], error } = useLoad(() => readGroups(database, keyBytes), [version]);
  if (groups.length === 0) return <Failure error={error} />;
  const opened = chosen && groups.find(({ name }) => bytesEqual(name, chosen))?.name;
  return (
    <div class="groups">
      <Table label="Consumer groups" columns={COLUMNS} minor={[4, 5]}>
        {groups.slice(0, PAGE_ROWS).map(({ name, lag, pending, consumers, lastDeliveredId }) => (
          <tr>
            <td class="mono bytes">
              <Marked text={preview(name)} />
            </td>
            <td class="number">{lag === undefined ? "unknown" : count(lag)}</td>
            <td class="number">
              <button
                type="button"
                class="quiet"
                aria-label={`${count(pending)} pending in ${preview(name, 40)}`}
                aria-expanded={name === opened}
                onClick={() => setChosen(name === opened ? undefined : name)}
              >
                {count(pending)}
              </button>
            </td>
            <td class="number">{count(consumers)}</td>
            <td class="number" title={timeOfId(lastDeliveredId)}>
              {lastDeliveredId}
            </td>
          </tr>
        ))}
      </Table>
      {groups.length > PAGE_ROWS && <p class="muted">{`${PAGE_ROWS} of ${count(groups.length)} groups are shown.`}</p>}
      {opened && <Pending key={latin1(opened)} {...{ database, keyBytes, version }} group={opened} />}
    </div>
  );
}

function Pending({ database, keyBytes, version, group }: Props & { readonly group: Uint8Array }) {
  const first = useMemo(() => pendingPages(keyBytes, group), []);
  const pages = usePages(useDatabase(database.number), first, version);
  const rows = pages.value?.rows ?? [];
  return (
    <section class="long pending" aria-label="Pending entries">
      <h3>
        Pending entries of{" "}
        <span class="mono">
          <Marked text={preview(group)} />
        </span>
      </h3>
      <Failure error={pages.error} />
      {rows.length > 0 && (
        <Table key={pages.number} label="Pending entries" columns={PENDING_COLUMNS} minor={[2]}>
          {rows.map(({ id, consumer, idleMs, deliveries }) => (
            <tr>
              <td class="muted narrow">{id}</td>
              <td class="muted narrow">{timeOfId(id)}</td>
              <td class="mono bytes">
                <Marked text={preview(consumer)} />
              </td>
              <td class="number">{duration(idleMs)}</td>
              <td class="number">{count(deliveries)}</td>
            </tr>
          ))}
        </Table>
      )}
      {pages.value && rows.length === 0 && <Empty>No entries are pending.</Empty>}
      <NumberedPager pages={pages} />
    </section>
  );
}
