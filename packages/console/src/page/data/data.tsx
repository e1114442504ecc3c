import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import type { ClusterView } from "../../model/api.ts";
import { escaped, preview } from "../../model/bytes.ts";
import { count, counted, searched } from "../../model/format.ts";
import { type KeyRow, keyPages, newKeyForm, TYPES, typeLabel } from "../../model/keys.ts";
import { isPattern } from "../../model/patterns.ts";
import { offersOf } from "../../model/permissions.ts";
import { linkToKey, useLoad, useSignedIn } from "../common/hooks.ts";
import { Marked } from "../common/marked.tsx";
import { Card, Empty, Failure, moveBetweenRows, Pager } from "../common/parts.tsx";
import { type Database, type Pages, useDatabase, usePages } from "./database.ts";
import { DeleteDialog } from "./delete-dialog.tsx";
import { FormDialog } from "./form-dialog.tsx";
import { KeyView } from "./key.tsx";
import { PrefixDialog } from "./prefixes.tsx";
import { Search } from "./search.tsx";

const DATABASES = Array.from({ length: 16 }, (_, number) => number);

interface Props {
  readonly cluster: ClusterView | undefined;
  readonly parameters: URLSearchParams;
  /** The node does not answer, or a shard has no leader. */
  readonly isDown: boolean;
}

export function Data({ cluster, parameters, isDown }: Props) {
  const number = DATABASES.find((one) => `${one}` === parameters.get("db")) ?? 0;
  const name = parameters.get("key");
  const database = useDatabase(number);
  const [version, setVersion] = useState(0);
  const refresh = (): void => setVersion((old) => old + 1);
  // What could not be read during an outage is read again when it ends.
  const wasDown = useRef(false);
  useEffect(() => {
    if (wasDown.current && !isDown) refresh();
    wasDown.current = isDown;
  }, [isDown]);
  return (
    <div class={name === null ? "browser" : "browser has-key"}>
      <Keys {...{ database, cluster, version, refresh }} selected={name} />
      {name === null ? (
        <div class="card placeholder">
          <Empty>Choose a key to see its value.</Empty>
        </div>
      ) : (
        <KeyView key={`${number} ${name}`} {...{ database, name, version, refresh }} />
      )}
    </div>
  );
}

interface KeysProps extends Pick<Props, "cluster"> {
  readonly database: Database;
  readonly selected: string | null;
  readonly version: number;
  refresh(): void;
}

function describePage({ value, isLoading, number, onStop }: Pages<KeyRow>): string {
  if (onStop && value?.cursor) return `Searching … ${searched(value.cursor)}`;
  if (isLoading || value === undefined) return isLoading ? "Searching …" : "";
  const keys = counted(value.rows.length, "key");
  if (value.cursor === undefined) return number === 1 && value.next === undefined ? keys : `Page ${number}`;
  return `Page ${number}, ${searched(value.cursor)}`;
}

function describeNoKeys(search: string, hasMore: boolean): string {
  if (hasMore) return "No key was found so far. Next continues the search.";
  return `No key was found.${isPattern(search) ? " To search for *, ? or [ itself, put a backslash before it." : ""}`;
}

function Keys({ database, cluster, selected, version, refresh }: KeysProps) {
  const [search, setSearch] = useState("");
  const [type, setType] = useState("");
  const [runs, setRuns] = useState(0);
  const [asked, setAsked] = useState<"new" | "prefixes" | "delete">();
  const close = (): void => setAsked(undefined);
  const { node } = useSignedIn();
  const { value: allowed, error } = useLoad(() => node.allowedCommands(), [version]);
  const types = TYPES.filter((one) => offersOf(allowed ?? [], one).create);
  const first = useMemo(() => keyPages(search, type), [database, search, type, runs]);
  // The list has its own connection, so that a value does not wait behind a search.
  const pages = usePages(useDatabase(database.number), first, version, true);
  const rows = pages.value?.rows;
  const tools = [
    <button type="button" class="quiet" onClick={() => setAsked("prefixes")}>
      Prefixes
    </button>,
    <button type="button" class="quiet" aria-label="Refresh the keys" onClick={refresh}>
      Refresh
    </button>,
    types.length > 0 && (
      <button type="button" onClick={() => setAsked("new")}>
        New key
      </button>
    ),
  ];
  return (
    <Card title="Keys" note={allowed && types.length === 0 && "your user may not create keys"} tools={tools}>
      <div class="filters">
        <Search label="Key prefix or pattern" text={search} onSearch={setSearch} onRepeat={() => setRuns(runs + 1)} />
        <Filters {...{ database, cluster, type, setType }} />
      </div>
      <Failure error={pages.error ?? error} />
      {pages.value && !pages.isLoading && rows?.length === 0 && (
        <Empty>{describeNoKeys(search, pages.value.next !== undefined)}</Empty>
      )}
      <KeyList {...{ rows, selected }} database={database.number} isLoading={pages.isLoading} />
      <Pager label={describePage(pages)} onPrevious={pages.onPrevious} onNext={pages.onNext} />
      {pages.onStop && (
        <button type="button" onClick={pages.onStop}>
          Stop searching
        </button>
      )}
      {search !== "" && offersOf(allowed ?? []).deleteMatching && (
        <button type="button" onClick={() => setAsked("delete")}>
          Delete matching keys
        </button>
      )}
      {asked === "new" && <NewKeyDialog {...{ database, refresh, types }} onClose={close} />}
      {asked === "prefixes" && <PrefixDialog number={database.number} onSearch={setSearch} onClose={close} />}
      {asked === "delete" && (
        <DeleteDialog
          {...{ search, type }}
          number={database.number}
          onClose={() => {
            close();
            refresh();
          }}
        />
      )}
    </Card>
  );
}

interface FiltersProps extends Pick<KeysProps, "database" | "cluster"> {
  readonly type: string;
  setType(type: string): void;
}

const Filters = ({ database, cluster, type, setType }: FiltersProps) => (
  <>
    <select
      aria-label="Database"
      value={database.number}
      onChange={({ currentTarget }) => location.assign(linkToKey(Number(currentTarget.value)))}
    >
      {DATABASES.map((number) => (
        <option value={number}>{`DB ${number}${cluster ? ` (${count(cluster.databases[number])})` : ""}`}</option>
      ))}
    </select>
    <select aria-label="Type of keys" value={type} onChange={({ currentTarget }) => setType(currentTarget.value)}>
      <option value="">All types</option>
      {TYPES.map((one) => (
        <option value={one}>{typeLabel(one)}</option>
      ))}
    </select>
  </>
);

interface KeyListProps extends Pick<KeysProps, "selected"> {
  readonly database: number;
  readonly rows: readonly KeyRow[] | undefined;
  readonly isLoading: boolean;
}

function KeyList({ database, rows, selected, isLoading }: KeyListProps) {
  // The view is rendered every second, and a key can have 16 KiB.
  const links = useMemo(
    () =>
      (rows ?? []).map(({ key, type }) => {
        const name = escaped(key);
        return { name, type, href: linkToKey(database, name), text: name === "" ? "(empty name)" : preview(key) };
      }),
    [rows, database],
  );
  const stop = Math.max(
    0,
    links.findIndex(({ name }) => name === selected),
  );
  return (
    <ul class="keys" aria-busy={isLoading} onKeyDown={moveBetweenRows}>
      {links.map(({ name, type, href, text }, at) => (
        <li key={name}>
          <a href={href} aria-current={name === selected} tabIndex={at === stop ? 0 : -1}>
            <span class="mono">
              <Marked text={text} />
            </span>
            <span class="muted">{typeLabel(type)}</span>
          </a>
        </li>
      ))}
    </ul>
  );
}

function NewKeyDialog({
  database: current,
  refresh,
  types,
  onClose,
}: Pick<KeysProps, "database" | "refresh"> & { readonly types: readonly string[]; onClose(): void }) {
  // The address, and with it the database, can change behind an open dialog.
  const [database] = useState(current);
  const [type, setType] = useState(types[0] as string);
  const form = useMemo(() => newKeyForm(type), [type]);
  const save = async (values: readonly Uint8Array[]): Promise<void> => {
    const key = values[0] as Uint8Array;
    await database.change(key, form.change(values));
    location.assign(linkToKey(database.number, escaped(key)));
    refresh();
  };
  return (
    <FormDialog title={`New key in DB ${database.number}`} fields={form.fields} onSave={save} onClose={onClose}>
      <label>
        Type
        <select aria-label="Type" value={type} onChange={({ currentTarget }) => setType(currentTarget.value)}>
          {types.map((one) => (
            <option value={one}>{typeLabel(one)}</option>
          ))}
        </select>
      </label>
    </FormDialog>
  );
}
