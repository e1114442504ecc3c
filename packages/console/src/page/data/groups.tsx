import { preview } from "../../model/bytes.ts";
import { PAGE_ROWS } from "../../model/commands.ts";
import { count } from "../../model/format.ts";
import { readGroups } from "../../model/groups.ts";
import { useLoad } from "../common/hooks.ts";
import { Marked } from "../common/marked.tsx";
import { Failure, Table } from "../common/parts.tsx";
import type { Database } from "./database.ts";

const COLUMNS = ["Consumer group", ">Lag", ">Pending", ">Consumers", ">Last delivered ID"];

export function Groups({ database, keyBytes, version }: { database: Database; keyBytes: Uint8Array; version: number }) {
  const { value: groups = [], error } = useLoad(() => readGroups(database, keyBytes), [version]);
  if (groups.length === 0) return <Failure error={error} />;
  return (
    <div class="groups">
      <Table label="Consumer groups" columns={COLUMNS} minor={[4, 5]}>
        {groups.slice(0, PAGE_ROWS).map(({ name, lag, pending, consumers, lastDeliveredId }) => (
          <tr>
            <td class="mono bytes">
              <Marked text={preview(name)} />
            </td>
            <td class="number">{lag === undefined ? "unknown" : count(lag)}</td>
            <td class="number">{count(pending)}</td>
            <td class="number">{count(consumers)}</td>
            <td class="number">{lastDeliveredId}</td>
          </tr>
        ))}
      </Table>
      {groups.length > PAGE_ROWS && <p class="muted">{`${PAGE_ROWS} of ${count(groups.length)} groups are shown.`}</p>}
    </div>
  );
}
