import { useEffect, useMemo, useState } from "preact/hooks";
import { escaped, unescaped } from "../../model/bytes.ts";
import { count, counted, size } from "../../model/format.ts";
import { type IndexInfo, type IndexRow, indexPages, readIndex } from "../../model/indexes.ts";
import { linkToIndex, linkToKey, useLoad } from "../common/hooks.ts";
import { Marked } from "../common/marked.tsx";
import { Badge, Card, Empty, Failure, Pager, Prose, Table } from "../common/parts.tsx";
import { useDatabase, usePages } from "../data/database.ts";
import { Results } from "./results.tsx";

const BUILD_POLL_MS = 2_000;
const COLUMNS = ["Index", "Keys", ">Documents", ">Size", ">Failures", "State"];

const isBuilding = (info: IndexRow["info"] | undefined): boolean =>
  typeof info === "object" && info.indexedShare !== undefined;

/** FT.INFO counts the documents, so it is repeated only while an index is being built. */
function useRefreshWhile(isWanted: boolean, refresh: () => void): void {
  useEffect(() => {
    if (!isWanted) return undefined;
    const timer = setInterval(() => document.hidden || refresh(), BUILD_POLL_MS);
    return () => clearInterval(timer);
  }, [isWanted]);
}

export function Indexes({ parameters }: { readonly parameters: URLSearchParams }) {
  const selected = parameters.get("index");
  const [version, setVersion] = useState(0);
  const refresh = (): void => setVersion((old) => old + 1);
  return (
    <>
      <IndexList {...{ selected, version, refresh }} />
      {selected !== null && (
        <Index key={selected} name={selected} query={parameters.get("query") ?? ""} version={version} />
      )}
    </>
  );
}

interface ListProps {
  readonly selected: string | null;
  readonly version: number;
  refresh(): void;
}

function IndexList({ selected, version, refresh }: ListProps) {
  const [polls, setPolls] = useState(0);
  const pages = usePages(useDatabase(0), useMemo(indexPages, []), version + polls);
  const rows = pages.value?.rows ?? [];
  useRefreshWhile(!pages.isLoading && rows.some(({ info }) => isBuilding(info)), () => setPolls((old) => old + 1));
  const tools = (
    <button type="button" class="quiet" onClick={refresh}>
      Refresh
    </button>
  );
  return (
    <Card title="Indexes" tools={tools}>
      <Failure error={pages.error} />
      {rows.length > 0 && (
        <Table label="Indexes" columns={COLUMNS} minor={[2, 4]}>
          {rows.map((row) => (
            <Row key={row.name} {...row} isSelected={row.name === selected} />
          ))}
        </Table>
      )}
      {rows.length === 0 && pages.error === undefined && (
        <Empty>{pages.isLoading ? "Loading …" : <Prose text="No indexes. `FT.CREATE` creates one." />}</Empty>
      )}
      {(pages.onPrevious ?? pages.onNext) && (
        <Pager label={`Page ${pages.number}`} onPrevious={pages.onPrevious} onNext={pages.onNext} />
      )}
    </Card>
  );
}

const keysOf = ({ isJson, prefixes }: IndexInfo): string =>
  `${isJson ? "JSON" : "hash"} ${prefixes.map((prefix) => `${prefix}*`).join(" ")}`;

function Row({ name, info, isSelected }: IndexRow & { readonly isSelected: boolean }) {
  const known = typeof info === "string" ? undefined : info;
  return (
    <tr>
      <td class="bytes mono">
        <a href={linkToIndex(name)} aria-current={isSelected}>
          <Marked text={name === "" ? "(empty name)" : name} />
        </a>
      </td>
      <td class="wide mono">{known && keysOf(known)}</td>
      <td class="number">{count(known?.documents)}</td>
      <td class="number">{size(known?.bytes)}</td>
      <td class="number">{count(known?.failures)}</td>
      <td>{typeof info === "string" ? <span class="muted">{info}</span> : <State info={info} />}</td>
    </tr>
  );
}

function State({ info: { error, indexedShare } }: { readonly info: IndexInfo }) {
  if (error !== undefined) return <Badge tone="critical">failed</Badge>;
  if (indexedShare === undefined) return <Badge tone="good">ready</Badge>;
  return <Badge tone="notice">building, {Math.floor(100 * indexedShare)}%</Badge>;
}

function Index({ name, query, version }: { readonly name: string; readonly query: string; readonly version: number }) {
  const database = useDatabase(0);
  const [polls, setPolls] = useState(0);
  const { value: info, error, isLoading } = useLoad(() => readIndex(database, unescaped(name)), [version, polls]);
  useRefreshWhile(!isLoading && isBuilding(info), () => setPolls((old) => old + 1));
  if (info === undefined)
    return <Card title="Schema">{error ? <Failure error={error} /> : <Empty>Loading …</Empty>}</Card>;
  return (
    <>
      <Schema info={info} />
      {isBuilding(info) ? (
        <Card title="Query">
          <Empty>The index can be searched when it has been built.</Empty>
        </Card>
      ) : (
        <Results {...{ database, name, info, query }} />
      )}
    </>
  );
}

function Schema({ info }: { readonly info: IndexInfo }) {
  const { name, aliases, isJson, fields, failures, lastFailure, error } = info;
  return (
    <Card title="Schema" tools={<State info={info} />}>
      <p class="verdict">
        <strong class="mono">
          <Marked text={name} />
        </strong>
        <span class="muted">
          {` · ${keysOf(info)}`}
          {aliases.length > 0 && ` · ${aliases.length === 1 ? "alias" : "aliases"}: ${aliases.join(", ")}`}
        </span>
      </p>
      {error !== undefined && <p class="failure">The index has failed: {error}</p>}
      {lastFailure && (
        <p class="failure">
          Invalid documents are left out ({counted(failures, "failure")}), such as{" "}
          <a href={linkToKey(0, lastFailure.key)}>{lastFailure.key}</a>: {lastFailure.reason}
        </p>
      )}
      <div class="short">
        <Table label="Fields" columns={["Field", isJson ? "Path" : "In the hash", "Type", "Options"]} minor={[2]}>
          {fields.map((field) => (
            <tr>
              <td class="bytes mono">
                <Marked text={escaped(field.name)} />
              </td>
              <td class="bytes mono">{field.source}</td>
              <td>{field.type}</td>
              <td class="bytes muted">{field.options.map((option) => option || '""').join(" ")}</td>
            </tr>
          ))}
        </Table>
      </div>
    </Card>
  );
}
