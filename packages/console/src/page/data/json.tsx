import { useMemo, useState } from "preact/hooks";
import { PREVIEW_BYTES, unescaped, utf8, utf8Bytes } from "../../model/bytes.ts";
import { PAGE_ROWS } from "../../model/commands.ts";
import { count, counted, size } from "../../model/format.ts";
import { EDITED_BYTES_MAX } from "../../model/forms.ts";
import { indented, jsonPreview, kindOf } from "../../model/json-text.ts";
import {
  addForm,
  checkOf,
  childrenOf,
  editForm,
  type JsonNode,
  LOADED_BYTES_MAX,
  positionOf,
  readDocument,
  removalOf,
} from "../../model/json-tree.ts";
import { useLoad } from "../common/hooks.ts";
import { Marked } from "../common/marked.tsx";
import { Empty, Failure, moveBetweenRows, Pager, Table } from "../common/parts.tsx";
import { useDatabase } from "./database.ts";
import { Search } from "./search.tsx";
import { useShown, type ValueProps } from "./values.tsx";

/** A document of up to this size starts fully expanded. */
const EXPANDED_BYTES_MAX = 1_024;

export function JsonValue({ database, keyBytes, version, editor, length }: ValueProps & { readonly length: number }) {
  const [isRequested, setRequested] = useState(false);
  const isWanted = isRequested || length <= LOADED_BYTES_MAX;
  // The document has its own connection, so that choosing another key ends a long download.
  const own = useDatabase(database.number);
  const {
    value: root,
    error,
    isLoading,
  } = useLoad(async () => (isWanted ? readDocument(own, keyBytes) : undefined), [version, isWanted]);
  useShown(editor, { value: root, isLoading }, (node) => [checkOf(keyBytes, node)]);
  if (!isWanted) {
    return (
      <Empty>
        This document is large.{" "}
        <button type="button" onClick={() => setRequested(true)}>
          Load {size(length)}
        </button>
      </Empty>
    );
  }
  if (root === undefined) return isLoading ? <Empty>Loading …</Empty> : <Failure error={error} />;
  return (
    <Table label="Document" columns={["Value", ">Actions"]} onKeyDown={moveBetweenRows}>
      <Rows node={root} {...{ root, keyBytes, editor, isLoading }} />
    </Table>
  );
}

interface NodeProps extends Pick<ValueProps, "keyBytes" | "editor"> {
  readonly node: JsonNode;
  readonly root: JsonNode;
  /** The row is about to be replaced, so a click might hit another value. */
  readonly isLoading: boolean;
}

/** The row of a value and, if it is expanded, the rows of one page of its children. */
function Rows(props: NodeProps) {
  const { node, root } = props;
  const kind = kindOf(node.text);
  const hasChildren = (kind === "object" || kind === "array") && node.text.length > 2;
  const [isOpen, setOpen] = useState(root.text.length <= EXPANDED_BYTES_MAX || node.depth === 0);
  const [from, setFrom] = useState(0);
  const page = useMemo(() => (hasChildren && isOpen ? childrenOf(node, from) : undefined), [node, isOpen, from]);
  const [path, text] = useMemo(() => [jsonPreview(utf8Bytes(node.path)), jsonPreview(node.text)] as const, [node]);
  return (
    <>
      <tr class="json" style={{ "--depth": node.depth }}>
        <td class={hasChildren ? "mono wide" : "mono bytes"}>
          {hasChildren && (
            <button
              type="button"
              class="quiet"
              aria-label={`Children of ${path}`}
              aria-expanded={isOpen}
              onClick={() => setOpen(!isOpen)}
            >
              {isOpen ? "▾" : "▸"}
            </button>
          )}
          <bdi>
            <Marked text={node.label} />
          </bdi>
          {": "}
          <span class={hasChildren ? "muted" : kind}>
            {page ? counted(page.total, kind === "array" ? "element" : "member") : text}
          </span>
        </td>
        <Actions {...props} {...{ path, text }} />
      </tr>
      {page && (page.total > PAGE_ROWS || from > 0) && <PagerRow {...{ node, from, setFrom }} total={page.total} />}
      {page?.nodes.map((child) => (
        <Rows key={child.path} {...props} node={child} />
      ))}
    </>
  );
}

function Actions({ node, root, keyBytes, editor, isLoading, path, text }: NodeProps & { path: string; text: string }) {
  const { offers } = editor;
  const kind = kindOf(node.text);
  const isContainer = kind === "object" || kind === "array";
  const button = (label: string, onClick: () => void) => (
    <button
      type="button"
      class="quiet"
      aria-label={`${label} ${path}`}
      aria-disabled={isLoading}
      onClick={isLoading ? undefined : onClick}
    >
      {label}
    </button>
  );
  return (
    <td class="actions">
      {(node.depth === 0 || node.text.length > PREVIEW_BYTES) &&
        button("Show", () => editor.show(path, [["JSON", indented(node.text) ?? node.text]]))}
      {offers.add && isContainer && button("Add", () => editor.edit(`Add to ${path}`, addForm(keyBytes, node)))}
      {offers.edit &&
        node.text.length <= EDITED_BYTES_MAX &&
        button("Edit", () => editor.edit(`Edit ${path}`, editForm(keyBytes, node)))}
      {offers.remove &&
        node.depth > 0 &&
        button("Delete", () => editor.remove(`Delete ${path}?`, text, removalOf(keyBytes, root, node)))}
    </td>
  );
}

interface PagerRowProps {
  readonly node: JsonNode;
  readonly from: number;
  readonly total: number;
  setFrom(from: number): void;
}

function PagerRow({ node, from, total, setFrom }: PagerRowProps) {
  const isArray = kindOf(node.text) === "array";
  const [isMissing, setMissing] = useState(false);
  const go = (position: number | undefined): void => {
    setMissing(position === undefined);
    setFrom(position ?? from);
  };
  const find = (text: string): number | undefined => {
    if (!isArray) return positionOf(node, utf8(unescaped(text)));
    return /^\d+$/.test(text) && Number(text) < total ? Number(text) : undefined;
  };
  const shown = Math.max(0, Math.min(PAGE_ROWS, total - from));
  return (
    <tr class="json" style={{ "--depth": node.depth + 1 }}>
      <td colSpan={2}>
        {/* In the input, the arrow keys must move the caret and not the focus. */}
        <div class="filters" onKeyDown={(event) => event.target instanceof HTMLInputElement && event.stopPropagation()}>
          <Search
            label={isArray ? "Start at index" : "Start at name"}
            onSearch={(text) => go(text === "" ? 0 : find(text))}
          />
          <Pager
            label={isMissing ? "Not found" : `${shown} of ${count(total)}`}
            onPrevious={from > 0 ? () => go(Math.max(0, Math.min(from, total) - PAGE_ROWS)) : undefined}
            onNext={from + PAGE_ROWS < total ? () => go(from + PAGE_ROWS) : undefined}
          />
        </div>
      </td>
    </tr>
  );
}
