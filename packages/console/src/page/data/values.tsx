import { useMemo, useState } from "preact/hooks";
import { escaped, leading, PREVIEW_BYTES, plainText, preview, spelledOut, unescaped } from "../../model/bytes.ts";
import type { Collection, Element } from "../../model/collections.ts";
import type { Change, ReadPage } from "../../model/commands.ts";
import { count } from "../../model/format.ts";
import type { Form } from "../../model/forms.ts";
import { STRING_PAGE_BYTES, stringPages } from "../../model/keys.ts";
import type { Offers } from "../../model/permissions.ts";
import { Marked } from "../common/marked.tsx";
import { Empty, Failure, moveBetweenRows, Pager, Table } from "../common/parts.tsx";
import { type Database, useDatabase, usePages } from "./database.ts";
import { Search } from "./search.tsx";

/** Opens the dialogs that change the key, or show a whole element. */
export interface Editor {
  readonly offers: Offers;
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

export function StringValue({ database, keyBytes, version, editor, length }: ValueProps & { readonly length: number }) {
  const [start, setStart] = useState("");
  const first = useMemo(() => stringPages(keyBytes, start), [start]);
  const pages = usePages(database, first, version);
  const part = pages.value?.rows[0];
  const text = useMemo(() => part && { plain: plainText(part.bytes), escaped: escaped(part.bytes) }, [part]);
  const isLong = length > STRING_PAGE_BYTES || start !== "";
  const [isFormatted, setFormatted] = useState(true);
  const json = isFormatted ? part?.json : undefined;
  return (
    <>
      <div class="filters">
        {isLong && !json && <Search label="Start at byte" text={start} onSearch={setStart} />}
        {part && editor.offers.edit && (
          <button type="button" onClick={() => editor.edit("Edit the value", part.edit)}>
            Edit
          </button>
        )}
        {part?.json && (
          <label class="check">
            <input type="checkbox" checked={isFormatted} onChange={() => setFormatted(!isFormatted)} />
            Format JSON
          </label>
        )}
      </div>
      <Failure error={pages.error} />
      {json && <PagedText key={json.length} bytes={json} />}
      {text && !json && (
        <pre key={pages.number} tabIndex={0}>
          {text.plain ?? text.escaped}
        </pre>
      )}
      {!json && (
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
  const [isDescending, setDescending] = useState(false);
  const first = useMemo(
    () => searches[used]?.[1](keyBytes, unescaped(text), isDescending) as ReadPage<Element>,
    [used, text, isDescending],
  );
  // A page that is too large ends its connection, so the elements do not share one with the list of keys.
  const pages = usePages(useDatabase(database.number), first, version);
  const [one, many] = collection.element;
  const rows = pages.value?.rows ?? [];
  return (
    <>
      <div class="filters">
        {searches.map(([label], at) => (
          <Search
            label={label}
            isIdle={text !== "" && at !== used}
            onSearch={(typed) => setSearch({ used: typed === "" ? 0 : at, text: typed })}
          />
        ))}
        {collection.isOrdered && (
          <label class="check">
            <input type="checkbox" checked={isDescending} onChange={() => setDescending(!isDescending)} />
            Descending
          </label>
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
          onKeyDown={moveBetweenRows}
        >
          {rows.map((element, at) => (
            <Row
              key={identityOf(element, at)}
              {...{ element, editor, collection }}
              isFirst={at === 0}
              isLoading={pages.isLoading}
            />
          ))}
        </Table>
      )}
      {pages.value && rows.length === 0 && (
        <Empty>{`No ${many} were found${pages.value.next ? " so far. Next continues the search." : "."}`}</Empty>
      )}
      <Pager
        label={pages.isLoading ? "Loading …" : (pages.onNext ?? pages.onPrevious) ? `Page ${pages.number}` : ""}
        onPrevious={pages.onPrevious}
        onNext={pages.onNext}
      />
    </>
  );
}

interface RowProps {
  readonly element: Element;
  readonly collection: Collection;
  readonly editor: Editor;
  readonly isFirst: boolean;
  /** The row is about to be replaced, so a click might hit another element. */
  readonly isLoading: boolean;
}

function Row({ element: { cells, edit, remove }, collection, editor, isFirst, isLoading }: RowProps) {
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
          <Marked text={text} />
        </td>
      ))}
      <td class="actions">
        {parts.some(([, { length }]) => length > PREVIEW_BYTES) &&
          button("Show", () => editor.show(`The whole ${one}`, parts))}
        {edit && editor.offers.edit && button("Edit", () => editor.edit(`Edit ${one} ${name}`, edit))}
        {editor.offers.remove &&
          button("Delete", () => editor.remove(`Delete this ${one}?`, spelledOut(texts.join("  ")), remove))}
      </td>
    </tr>
  );
}

export const LongText = ({ label, bytes }: { readonly label: string; readonly bytes: Uint8Array }) => (
  <section class="long" aria-label={label}>
    <h3>{label}</h3>
    <PagedText bytes={bytes} />
  </section>
);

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
