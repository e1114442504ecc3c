/** A JSON document as a tree of slices of its text, and the forms and commands that change one of its values. */
import { bytesEqual, joined, utf8, utf8Bytes } from "./bytes.ts";
import type { Change, Check } from "./changes.ts";
import { type Caller, type Command, PAGE_ROWS } from "./commands.ts";
import { EDITED_BYTES_MAX, type Form, fieldsOf } from "./forms.ts";
import { forEachChild, indented, jsonPreview, kindOf } from "./json-text.ts";

/** The reply of TYPE. */
export const JSON_TYPE = "ReJSON-RL";
/** A larger document is loaded only when the user asks for it. */
export const LOADED_BYTES_MAX: number = 8 * 1024 * 1024;
/** This leaves room for the largest document and the header of its reply. */
const REPLY_BYTES_MAX = 65 * 1024 * 1024;
const EMPTY = new Uint8Array(0);

export interface JsonNode {
  /** The name or index to show. */
  readonly label: string;
  readonly path: string;
  readonly text: Uint8Array;
  readonly depth: number;
  /** The outermost array element that is or contains this value. */
  readonly element?: Pick<JsonNode, "path" | "text"> | undefined;
}

export const rootOf = (text: Uint8Array): JsonNode => ({ label: "$", path: "$", text, depth: 0 });

/** Returns undefined if the key no longer exists. */
export async function readDocument(caller: Caller, key: Uint8Array): Promise<JsonNode | undefined> {
  const text = (await caller.call(["JSON.GET", key], REPLY_BYTES_MAX)) as Uint8Array | null;
  return text === null ? undefined : rootOf(text);
}

/** Returns a page of the children of an object or array, and the number of all its children. */
export function childrenOf(parent: JsonNode, from: number): { readonly nodes: JsonNode[]; readonly total: number } {
  const nodes: JsonNode[] = [];
  let total = 0;
  forEachChild(parent.text, (start, valueStart, end) => {
    const index = total;
    total += 1;
    if (index < from || nodes.length === PAGE_ROWS) return;
    const name = start === valueStart ? undefined : parent.text.subarray(start, valueStart - 1);
    const value = { path: `${parent.path}[${name ? utf8(name) : index}]`, text: parent.text.subarray(valueStart, end) };
    const label = name ? jsonPreview(name.subarray(1, -1)) || '""' : `${index}`;
    nodes.push({ ...value, label, depth: parent.depth + 1, element: parent.element ?? (name ? undefined : value) });
  });
  return { nodes, total };
}

/** Returns the position of an object's member, or undefined if it has none of that name. */
export function positionOf({ text }: JsonNode, name: string): number | undefined {
  const wanted = utf8Bytes(`${JSON.stringify(name)}:`);
  let position = 0;
  let found: number | undefined;
  forEachChild(text, (start, valueStart) => {
    if (valueStart - start === wanted.length && bytesEqual(text.subarray(start, valueStart), wanted)) found = position;
    position += 1;
  });
  return found;
}

/**
 * Within an array, the whole element must be unchanged. Otherwise an insertion by another client could redirect the
 * write to a different element that has the same value at this path.
 */
export function checkOf(key: Uint8Array, node: JsonNode): Check {
  const { path, text } = node.element ?? node;
  return {
    read: ["JSON.GET", key, path],
    reply: joined([utf8Bytes("["), text, utf8Bytes("]")]),
    label: jsonPreview(utf8Bytes(path)),
    shown: (matches) => (matches instanceof Uint8Array && matches.length > 2 ? matches.subarray(1, -1) : undefined),
  };
}

const guarded = (key: Uint8Array, node: JsonNode, write: Command): Change => ({
  checks: [checkOf(key, node)],
  writes: [write],
});

export const editForm = (key: Uint8Array, node: JsonNode): Form => ({
  fields: fieldsOf({ JSON: indented(node.text, EDITED_BYTES_MAX) ?? node.text }),
  change: ([json = EMPTY]) => ({ ...guarded(key, node, ["JSON.SET", key, node.path, json]), onConflict: "overwrite" }),
});

export function removalOf(key: Uint8Array, root: JsonNode, node: JsonNode): Change {
  if (node.depth > 1 || childrenOf(root, 0).total > 1) return guarded(key, node, ["JSON.DEL", key, node.path]);
  // JSON.DEL of the root's only child would also delete the key.
  return guarded(key, root, ["JSON.SET", key, "$", kindOf(root.text) === "array" ? "[]" : "{}"]);
}

/** Appends an element to an array, or a member to an object. */
export function addForm(key: Uint8Array, parent: JsonNode): Form {
  if (kindOf(parent.text) === "array") {
    return {
      fields: fieldsOf({ JSON: EMPTY }),
      change: ([json = EMPTY]) => guarded(key, parent, ["JSON.ARRAPPEND", key, parent.path, json]),
    };
  }
  return {
    fields: fieldsOf({ Name: EMPTY, JSON: EMPTY }),
    change([bytes = EMPTY, json = EMPTY]) {
      const name = utf8(bytes);
      if (!bytesEqual(utf8Bytes(name), bytes)) throw new Error("The name must be valid UTF-8.");
      if (positionOf(parent, name) !== undefined) throw new Error("This member exists already.");
      return guarded(key, parent, ["JSON.SET", key, `${parent.path}[${JSON.stringify(name)}]`, json]);
    },
  };
}

export const newDocumentForm = (key: Uint8Array): Form => ({
  fields: fieldsOf({ JSON: EMPTY }),
  change: ([json = EMPTY]) => ({ writes: [["JSON.SET", key, "$", json]] }),
});
