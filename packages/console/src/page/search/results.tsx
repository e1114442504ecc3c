import { useEffect, useMemo, useState } from "preact/hooks";
import { escaped, unescaped } from "../../model/bytes.ts";
import { count } from "../../model/format.ts";
import { type IndexInfo, type ResultRow, resultPages } from "../../model/indexes.ts";
import { linkToIndex, linkToKey } from "../common/hooks.ts";
import { Marked } from "../common/marked.tsx";
import { Card, Empty, Failure, Pager, Table } from "../common/parts.tsx";
import { type Database, usePages } from "../data/database.ts";

interface Props {
  readonly database: Database;
  /** The name or alias, in escaped form. */
  readonly name: string;
  readonly info: IndexInfo;
  readonly query: string;
}

function describePage(rows: readonly ResultRow[]): string {
  const [first, last] = [rows[0], rows.at(-1)];
  return first && last ? `${count(first.position)}–${count(last.position)} of ${count(first.total)}` : "";
}

/** The query is part of the address, so the browser's Back button returns to it from a key. */
export function Results({ database, name, info, query }: Props) {
  const [typed, setTyped] = useState(query);
  const [runs, setRuns] = useState(0);
  useEffect(() => setTyped(query), [query]);
  const { fields, isJson } = info;
  const first = useMemo(
    () => resultPages({ index: unescaped(name), isJson, fields, text: query }),
    [info, query, runs],
  );
  const pages = usePages(database, first, 0);
  const rows = pages.value?.rows ?? [];
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    if (typed === query) setRuns(runs + 1);
    else location.assign(linkToIndex(name, typed));
  };
  const hasScores = fields.some(({ type }) => type === "TEXT");
  const columns = ["Key", ...(hasScores ? [">Score"] : []), ...fields.map((field) => `@${escaped(field.name)}`)];
  return (
    <Card title="Query" note="dialect 2">
      <form class="filters" onSubmit={submit}>
        <input
          class="mono"
          aria-label="Query text"
          placeholder="words @tag:{a | b} @number:[1 10]"
          autocapitalize="none"
          spellcheck={false}
          value={typed}
          onInput={({ currentTarget }) => setTyped(currentTarget.value)}
        />
        <button type="submit" class="primary">
          Run
        </button>
      </form>
      <Failure error={pages.error} />
      {pages.value && rows.length === 0 && <Empty>No documents were found.</Empty>}
      {rows.length > 0 && (
        <div class="results" aria-busy={pages.isLoading}>
          <Table label="Results" columns={columns}>
            {rows.map((row) => (
              <Row row={row} hasScore={hasScores} />
            ))}
          </Table>
        </div>
      )}
      <Pager
        label={pages.isLoading ? "Searching …" : describePage(rows)}
        onPrevious={pages.onPrevious}
        onNext={pages.onNext}
      />
    </Card>
  );
}

const Row = ({ row, hasScore }: { readonly row: ResultRow; readonly hasScore: boolean }) => (
  <tr>
    <td class="bytes mono">
      <a href={linkToKey(0, row.key)}>
        <Marked text={row.label === "" ? "(empty name)" : row.label} />
      </a>
    </td>
    {hasScore && <td class="number">{Number(row.score.toPrecision(4))}</td>}
    {row.cells.map((cell) => (
      <td class="bytes mono">{cell === undefined ? <span class="muted">–</span> : <Marked text={cell} />}</td>
    ))}
  </tr>
);
