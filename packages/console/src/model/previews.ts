/** The decoded beginnings of the values in a page of elements. */
import { escaped, leading, PREVIEW_BYTES, plainText } from "./bytes.ts";
import type { Element } from "./collections.ts";
import type { ReadPage } from "./commands.ts";
import { decodeValue } from "./decoding.ts";

/** Every row of a page is decoded, so each gets less than a value that is shown alone. */
const ROW_BYTES_MAX = 64 * 1024;
const ROW_LINES_MAX = 6;

export interface PreviewedElement extends Element {
  readonly decoded?: { readonly format: string; readonly text: string };
}

async function previewed(element: Element, column: number): Promise<PreviewedElement> {
  const decoded = await decodeValue(element.cells[column] as Uint8Array, ROW_BYTES_MAX);
  if (decoded === undefined) return element;
  const start = leading(decoded.bytes, PREVIEW_BYTES);
  const lines = (plainText(start) ?? escaped(start)).split("\n");
  const isCut = start.length < decoded.bytes.length || lines.length > ROW_LINES_MAX;
  const text = lines.slice(0, ROW_LINES_MAX).join("\n") + (isCut ? "…" : "");
  return { ...element, decoded: { format: decoded.format, text } };
}

export const withPreviews =
  (read: ReadPage<Element>, column: number | undefined): ReadPage<PreviewedElement> =>
  async (caller) => {
    const page = await read(caller);
    if (column === undefined) return page;
    const rows: PreviewedElement[] = [];
    for (const element of page.rows) rows.push(await previewed(element, column));
    return { ...page, rows, next: page.next && withPreviews(page.next, column) };
  };
