import { useMemo, useState } from "preact/hooks";
import { escaped, plainText, preview, unescaped } from "../../model/bytes.ts";
import type { Collection, Element } from "../../model/collections.ts";
import type { Change } from "../../model/commands.ts";
import { count } from "../../model/format.ts";
import type { Form } from "../../model/forms.ts";
import { STRING_PAGE_BYTES, stringPages } from "../../model/keys.ts";
import { Empty, Failure, Pager, Table } from "../common/parts.tsx";
import { type Database, usePages } from "./database.ts";
import { Search } from "./search.tsx";

/** Opens the dialogs that change the key. */
export interface Editor {
  edit(title: string, form: Form): void;
  remove(title: string, what: string, change: Change): void;
}

interface Props {
  readonly database: Database;
  readonly keyBytes: Uint8Array;
  readonly version: number;
  readonly editor: Editor;
}

export function StringValue({ database, keyBytes, version, editor, length }: Props & { readonly length: number }) {
  const [start, setStart] = useState("");
  const first = useMemo(() => stringPages(keyBytes, start), [start]);
  const pages = usePages(database, first, version);
  const part = pages.value?.rows[0];
  const text = useMemo(() => part && { plain: plainText(part.bytes), escaped: escaped(part.bytes) }, [part]);
  const isLong = length > STRING_PAGE_BYTES || start !== "";
  const place = part && isLong ? `Bytes ${count(part.offset)} to ${count(part.offset + part.bytes.length)}. ` : "";
  return (
    <>
      <div class="filters">
        {isLong && <Search label="Start at byte" onSearch={setStart} />}
        {part && (
          <button type="button" onClick={() => editor.edit("Edit the value", part.edit)}>
            Edit
          </button>
        )}
      </div>
      <Failure error={pages.error} />
      {text && <pre tabIndex={0}>{text.plain ?? text.escaped}</pre>}
      <Pager
        label={`${place}${text && text.plain === undefined ? "Shown with escapes, because this is not plain text." : ""}`}
        onPrevious={pages.onPrevious}
        onNext={pages.onNext}
      />
    </>
  );
}

const cellText = (cell: Uint8Array | string): string => (typeof cell === "string" ? cell : preview(cell));

export function CollectionValue({
  database,
  keyBytes,
  version,
  editor,
  collection,
}: Props & { collection: Collection }) {
  const [search, setSearch] = useState("");
  const first = useMemo(() => collection.pages(keyBytes, unescaped(search)), [search]);
  const pages = usePages(database, first, version);
  const [one, many] = collection.element;
  const rows = pages.value?.rows ?? [];
  return (
    <>
      <div class="filters">
        <Search label={collection.search} onSearch={setSearch} />
        <button type="button" onClick={() => editor.edit(`New ${one}`, collection.add(keyBytes))}>
          Add {one}
        </button>
      </div>
      <Failure error={pages.error} />
      {rows.length > 0 && (
        <Table key={pages.number} label="Elements" columns={[...collection.columns, ">Actions"]}>
          {rows.map((element) => (
            <Row {...{ element, editor, one }} />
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

function Row({ element: { cells, edit, remove }, editor, one }: { element: Element; editor: Editor; one: string }) {
  const texts = useMemo(() => cells.map(cellText), [cells]);
  const name = (texts[0] as string).slice(0, 40);
  return (
    <tr>
      {texts.map((text, at) => (
        <td class={typeof cells[at] === "string" ? "muted narrow" : "mono bytes"}>{text}</td>
      ))}
      <td class="actions">
        {edit && (
          <button
            type="button"
            class="quiet"
            aria-label={`Edit ${name}`}
            onClick={() => editor.edit(`Edit the ${one}`, edit)}
          >
            Edit
          </button>
        )}
        <button
          type="button"
          class="quiet"
          aria-label={`Delete ${name}`}
          onClick={() => editor.remove(`Delete this ${one}?`, texts.join("  "), remove)}
        >
          Delete
        </button>
      </td>
    </tr>
  );
}
