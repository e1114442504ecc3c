import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import { escaped, leading, PREVIEW_BYTES, plainText, preview, spelledOut, unescaped } from "../../model/bytes.ts";
import type { Change, Check } from "../../model/changes.ts";
import type { Collection, Element } from "../../model/collections.ts";
import type { ReadPage } from "../../model/commands.ts";
import { type Decoded, decodeValue } from "../../model/decoding.ts";
import { count } from "../../model/format.ts";
import type { Form } from "../../model/forms.ts";
import { STRING_PAGE_BYTES, stringPages } from "../../model/keys.ts";
import type { Offers } from "../../model/permissions.ts";
import { type PreviewedElement, withPreviews } from "../../model/previews.ts";
import { type Loaded, useLoad } from "../common/hooks.ts";
import { Marked } from "../common/marked.tsx";
import { Empty, Failure, moveBetweenRows, Pager, Table } from "../common/parts.tsx";
import { Countdown } from "./countdown.tsx";
import { type Database, type Pages, useDatabase, usePages } from "./database.ts";
import { Search } from "./search.tsx";

/** Opens the dialogs that change the key, or show a whole element. */
export interface Editor {
  readonly offers: Offers;
  /** Gets the checks that fail if the shown part of the value has changed, or undefined while it is loading. */
  onShown(checks: readonly Check[] | undefined): void;
  edit(title: string, form: Form): void;
  remove(title: string, what: string, change: Change): void;
  show(title: string, parts: readonly (readonly [label: string, bytes: Uint8Array])[]): void;
}

export interface ValueProps {
  readonly database: Database;
  readonly keyBytes: Uint8Array;
  readonly version: number;
  readonly editor: Editor;
}

/** Tells the editor what the user sees. */
export function useShown<Value>(
  editor: Editor,
  { value, isLoading }: Loaded<Value> & { readonly isLoading: boolean },
  checksOf: (value: NonNullable<Value>) => Check[],
): void {
  useLayoutEffect(() => {
    editor.onShown(isLoading ? undefined : value ? checksOf(value) : []);
    return () => editor.onShown([]);
  }, [value, isLoading]);
}

export function StringValue({ database, keyBytes, version, editor, length }: ValueProps & { readonly length: number }) {
  const [start, setStart] = useState("");
  const first = useMemo(() => stringPages(keyBytes, start), [start]);
  const pages = usePages(database, first, version);
  const part = pages.value?.rows[0];
  useShown(editor, pages, ({ rows }) => rows.map(({ check }) => check));
  const text = useMemo(() => part && { plain: plainText(part.bytes), escaped: escaped(part.bytes) }, [part]);
  const isLong = length > STRING_PAGE_BYTES || start !== "";
  const [isFormatted, setFormatted] = useState(true);
  const decoded = isFormatted ? part?.decoded : undefined;
  return (
    <>
      <div class="filters">
        {isLong && !decoded && <Search label="Start at byte" text={start} onSearch={setStart} />}
        {part && editor.offers.edit && (
          <button type="button" onClick={() => editor.edit(`Edit the value${storedAs(part.decoded)}`, part.edit)}>
            Edit
          </button>
        )}
        {part?.decoded && <Toggle label={actionFor(part.decoded)} isOn={isFormatted} onChange={setFormatted} />}
      </div>
      <Failure error={pages.error} />
      {decoded && <DecodedText decoded={decoded} />}
      {text && !decoded && (
        <pre key={pages.number} tabIndex={0}>
          {text.plain ?? text.escaped}
        </pre>
      )}
      {!decoded && (
        <Pager
          label={
            part ? describePart(part.offset, part.offset + part.bytes.length, isLong, text?.plain !== undefined) : ""
          }
          onPrevious={pages.onPrevious}
          onNext={pages.onNext}
        />
      )}
    </>
  );
}

const Toggle = ({
  label,
  isOn,
  onChange,
}: {
  readonly label: string;
  readonly isOn: boolean;
  onChange(isOn: boolean): void;
}) => (
  <label class="check">
    <input type="checkbox" checked={isOn} onChange={() => onChange(!isOn)} />
    {label}
  </label>
);

const actionFor = ({ format }: Decoded): string => (format === "JSON" ? "Format JSON" : `Decode ${format}`);

/** Tells the user that the editor does not show the decoded text. */
const storedAs = (decoded: Pick<Decoded, "format"> | undefined): string =>
  decoded === undefined || decoded.format === "JSON" ? "" : ` as stored (${decoded.format})`;

const DecodedText = ({ decoded: { bytes, problem } }: { readonly decoded: Decoded }) => (
  <>
    {problem && <p class="muted">{problem}</p>}
    <PagedText key={bytes.length} bytes={bytes} />
  </>
);

const cellText = (cell: Uint8Array | string): string => (typeof cell === "string" ? cell : preview(cell));

/** A button must stay with its element when rows shift, because it may have the focus or be under the pointer. */
const identityOf = ({ cells: [name = ""] }: Element, at: number): string | number =>
  name.length > PREVIEW_BYTES ? at : `row ${cellText(name)}`;

export function CollectionValue({
  database,
  keyBytes,
  version,
  editor,
  collection,
}: ValueProps & { collection: Collection }) {
  const searches = Object.entries(collection.searches);
  const [{ used, text }, setSearch] = useState({ used: 0, text: "" });
  const [runs, setRuns] = useState(0);
  const [isDescending, setDescending] = useState(false);
  const [isFormatted, setFormatted] = useState(true);
  const search = () => searches[used]?.[1](keyBytes, unescaped(text), isDescending) as ReadPage<Element>;
  const first = useMemo(() => withPreviews(search(), collection.valueColumn), [used, text, isDescending, runs]);
  // A page that is too large ends its connection, so the elements do not share one with the list of keys.
  const pages = usePages(useDatabase(database.number), first, version);
  const [one, many] = collection.element;
  const rows = pages.value?.rows ?? [];
  useShown(editor, pages, (page) => page.rows.flatMap(({ remove }) => remove.checks ?? []));
  return (
    <>
      <div class="filters">
        {searches.map(([label], at) => (
          <Search
            label={label}
            isIdle={text !== "" && at !== used}
            onSearch={(typed) => setSearch({ used: typed === "" ? 0 : at, text: typed })}
            onRepeat={() => setRuns(runs + 1)}
          />
        ))}
        {collection.isOrdered && <Toggle label="Descending" isOn={isDescending} onChange={setDescending} />}
        {rows.some(({ decoded }) => decoded) && (
          <Toggle label="Format values" isOn={isFormatted} onChange={setFormatted} />
        )}
        {editor.offers.add && (
          <button type="button" onClick={() => editor.edit(`New ${one}`, collection.add(keyBytes))}>
            Add {one}
          </button>
        )}
      </div>
      <Failure error={pages.error} />
      {rows.length > 0 && (
        <Table
          key={pages.number}
          label="Elements"
          columns={[...collection.columns, ">Actions"]}
          minor={collection.minor}
          onKeyDown={moveBetweenRows}
        >
          {rows.map((element, at) => (
            <Row
              key={identityOf(element, at)}
              {...{ element, editor, collection, isFormatted }}
              isFirst={at === 0}
              isLoading={pages.isLoading}
            />
          ))}
        </Table>
      )}
      {pages.value && rows.length === 0 && (
        <Empty>{`No ${many} were found${pages.value.next ? " so far. Next continues the search." : "."}`}</Empty>
      )}
      <NumberedPager pages={pages} />
    </>
  );
}

export const NumberedPager = ({
  pages: { isLoading, number, onPrevious, onNext },
}: {
  readonly pages: Pages<unknown>;
}) => (
  <Pager label={isLoading ? "Loading …" : (onNext ?? onPrevious) ? `Page ${number}` : ""} {...{ onPrevious, onNext }} />
);

interface RowProps {
  readonly element: PreviewedElement;
  readonly collection: Collection;
  readonly editor: Editor;
  readonly isFirst: boolean;
  readonly isFormatted: boolean;
  /** The row is about to be replaced, so a click might hit another element. */
  readonly isLoading: boolean;
}

function Row({
  element: { cells, expiresAtMs, edit, remove, decoded },
  collection,
  editor,
  isFirst,
  isFormatted,
  isLoading,
}: RowProps) {
  const texts = useMemo(() => cells.map(cellText), [cells]);
  const [one] = collection.element;
  const name = (texts[0] as string).slice(0, 40);
  const parts = cells.flatMap((cell, at) =>
    typeof cell === "string" ? [] : [[collection.columns[at] as string, cell] as const],
  );
  const button = (label: string, onClick: () => void) => (
    <button
      type="button"
      class="quiet"
      aria-label={`${label} ${name}`}
      tabIndex={isFirst ? 0 : -1}
      aria-disabled={isLoading}
      onClick={isLoading ? undefined : onClick}
    >
      {label}
    </button>
  );
  return (
    <tr>
      {texts.map((text, at) => (
        <td class={typeof cells[at] === "string" ? "muted narrow" : "mono bytes"}>
          {decoded && isFormatted && at === collection.valueColumn ? (
            <>
              {decoded.format !== "JSON" && <div class="muted format">{decoded.format}</div>}
              <Marked text={decoded.text} />
            </>
          ) : (
            <Marked text={text} />
          )}
          {expiresAtMs !== undefined && at === texts.length - 1 && <Countdown atMs={expiresAtMs} />}
        </td>
      ))}
      <td class="actions">
        {(decoded !== undefined || parts.some(([, { length }]) => length > PREVIEW_BYTES)) &&
          button("Show", () => editor.show(`The whole ${one}`, parts))}
        {edit &&
          editor.offers.edit &&
          button("Edit", () => editor.edit(`Edit ${one} ${name}${storedAs(decoded)}`, edit()))}
        {editor.offers.remove &&
          button("Delete", () => editor.remove(`Delete this ${one}?`, spelledOut(texts.join("  ")), remove))}
      </td>
    </tr>
  );
}

export function LongText({ label, bytes }: { readonly label: string; readonly bytes: Uint8Array }) {
  const { value: decoded, error, isLoading } = useLoad(() => decodeValue(bytes), [bytes]);
  const [isFormatted, setFormatted] = useState(true);
  return (
    <section class="long" aria-label={label}>
      <h3>{label}</h3>
      {decoded && <Toggle label={actionFor(decoded)} isOn={isFormatted} onChange={setFormatted} />}
      <Failure error={error} />
      {!isLoading && (decoded && isFormatted ? <DecodedText decoded={decoded} /> : <PagedText bytes={bytes} />)}
    </section>
  );
}

/** Shows bytes in pages, as plain text if they are that. */
function PagedText({ bytes }: { readonly bytes: Uint8Array }) {
  const [offsets, setOffsets] = useState([0]);
  const offset = offsets.at(-1) as number;
  const [end, plain, text] = useMemo(() => {
    const part = leading(bytes.subarray(offset), STRING_PAGE_BYTES);
    const asPlain = plainText(part);
    return [offset + part.length, asPlain !== undefined, asPlain ?? escaped(part)] as const;
  }, [bytes, offset]);
  return (
    <>
      <pre key={offset} tabIndex={0}>
        {text}
      </pre>
      <Pager
        label={describePart(offset, end, offset > 0 || end < bytes.length, plain)}
        onPrevious={offset > 0 ? () => setOffsets(offsets.slice(0, -1)) : undefined}
        onNext={end < bytes.length ? () => setOffsets([...offsets, end]) : undefined}
      />
    </>
  );
}

const describePart = (from: number, to: number, isLong: boolean, isPlain: boolean): string =>
  (isLong ? `Bytes ${count(from)} to ${count(to)}. ` : "") +
  (isPlain ? "" : "Shown with escapes, because this is not plain text.");
