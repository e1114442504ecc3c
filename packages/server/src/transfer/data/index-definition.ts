/* The definitions of search indexes, and how they are rebuilt from the reply of FT.INFO. */

import { isDeepStrictEqual } from "node:util";
import type { RespValue } from "@sherd/client";
import { latin1Bytes } from "../../core/base/index.ts";
import { type IndexDefinition, parseDefinition, SearchError } from "../../core/search/index.ts";
import { describeBytes, escapeUnprintable } from "../../remote/types.ts";
import { type Fields, fieldsOf, listOf, textOf } from "./replies.ts";

/** The arguments of FT.CREATE, starting with the index's name. */
export type IndexArgs = readonly [name: Uint8Array, ...rest: Uint8Array[]];

/** Returns the reason if sherd would refuse the definition. */
function parse(args: readonly Uint8Array[]): IndexDefinition | string {
  try {
    return parseDefinition(args);
  } catch (error) {
    if (error instanceof SearchError) return escapeUnprintable(error.message.replace(/^ERR /, ""));
    throw error;
  }
}

export function whyIndexRefused(args: readonly Uint8Array[]): string | undefined {
  const parsed = parse(args);
  return typeof parsed === "string" ? parsed : undefined;
}

/** Returns a key that the index covers, if sherd accepts the definition. */
export function coveredKeyOf(args: IndexArgs): Uint8Array | undefined {
  const parsed = parse(args);
  return typeof parsed === "string" ? undefined : latin1Bytes(parsed.schema.prefixes[0] ?? "");
}

/** Some servers do not show the default language, or list the fields in another order. */
function comparable(args: IndexArgs): unknown {
  const parsed = parse(args);
  if (typeof parsed === "string") return args.map(textOf);
  const { language = "english", fields } = parsed.schema;
  return { ...parsed.schema, id: parsed.name, language, fields: new Map(fields.map((field) => [field.name, field])) };
}

export const isSameDefinition = (one: IndexArgs, other: IndexArgs): boolean =>
  isDeepStrictEqual(comparable(one), comparable(other));

const UNKNOWN_FORM = "the reply of FT.INFO has an unknown form";

/** The search modules send names, prefixes and paths as simple strings, which the client has decoded as UTF-8. */
export const withBulkStrings = (reply: RespValue): RespValue =>
  Array.isArray(reply) ? reply.map(withBulkStrings) : typeof reply === "string" ? Buffer.from(reply) : reply;

const hasLostBytes = (reply: RespValue | undefined): boolean =>
  typeof reply === "string" ? reply.includes("\uFFFD") : listOf(reply).some(hasLostBytes);

/** The items of `index_definition` that have one value, with their option and the values that mean "not given". */
const INDEX_OPTIONS: ReadonlyMap<string, readonly [option: string, ...defaults: string[]]> = new Map([
  ["filter", ["FILTER", ""]],
  ["default_language", ["LANGUAGE", ""]],
  ["language_field", ["LANGUAGE_FIELD", ""]],
  ["default_score", ["SCORE", ""]],
  ["score_field", ["SCORE_FIELD", "", "__score"]],
  ["payload_field", ["PAYLOAD_FIELD", "", "__payload"]],
]);
/** The last one only tunes Redis' own data structures. */
const OTHER_ITEMS = ["key_type", "prefixes", "indexes_all"];
const FIELD_FLAGS = ["CASESENSITIVE", "WITHSUFFIXTRIE", "INDEXEMPTY", "INDEXMISSING", "SORTABLE", "UNF", "NOINDEX"];
const FIELD_VALUES = ["IDENTIFIER", "ATTRIBUTE", "TYPE", "SEPARATOR", "SIZE", "USER_INDEXED_MEMORY"];

const counted = (option: string, values: readonly RespValue[]): string[] => [
  option,
  String(values.length),
  ...values.map(textOf),
];

function optionWords(info: Fields, definition: Fields, unknown: string[]): string[] {
  const [keyType, prefixes] = [textOf(definition.get("key_type")), listOf(definition.get("prefixes"))];
  const words = ["ON", keyType === "ReJSON-RL" ? "JSON" : keyType];
  if (prefixes.length > 0) words.push(...counted("PREFIX", prefixes));
  for (const [name, value] of definition) {
    const [option, ...defaults] = INDEX_OPTIONS.get(name) ?? [];
    if (option !== undefined && !defaults.includes(textOf(value))) words.push(option, textOf(value));
    else if (option === undefined && !OTHER_ITEMS.includes(name)) unknown.push(name);
  }
  const language = textOf(info.get("language"));
  if (language !== "" && language !== "english") words.push("LANGUAGE", language);
  if (info.has("stopwords_list")) words.push(...counted("STOPWORDS", listOf(info.get("stopwords_list"))));
  return [...words, ...listOf(info.get("index_options")).map(textOf)];
}

/**
 * Redis lists the flags that are set, and valkey-search lists each flag with 0 or 1. So does Kvrocks, in lower case and
 * in a nested list.
 */
function fieldWords(attribute: RespValue, unknown: string[]): string[] {
  const items = listOf(attribute).flat().map(textOf);
  const [values, flags] = [new Map<string, string>(), [] as string[]];
  for (let item = items.shift(); item !== undefined; item = items.shift()) {
    const name = item.toUpperCase().replace("CASE_", "CASE");
    if (FIELD_VALUES.includes(name)) values.set(name, items.shift() ?? "");
    else if (FIELD_FLAGS.includes(name)) {
      const isSet = /^[01]$/.test(items[0] ?? "") ? items.shift() === "1" : true;
      if (isSet) flags.push(name);
    } else if (name !== "PROPERTIES") unknown.push(item);
  }
  const [identifier, separator] = [values.get("IDENTIFIER") ?? "", values.get("SEPARATOR")];
  return [
    identifier,
    "AS",
    values.get("ATTRIBUTE") ?? identifier,
    values.get("TYPE") ?? "",
    ...(separator === undefined ? [] : ["SEPARATOR", separator]),
    ...flags,
  ];
}

/**
 * Returns the canonical definition, or the reason why sherd cannot create the index. An unknown option is such a reason,
 * because the index could match other documents without it.
 */
export function definitionFromInfo(name: Uint8Array, reply: RespValue): IndexArgs | string {
  const given = fieldsOf(reply);
  if (["index_definition", "attributes", "fields"].some((part) => hasLostBytes(given.get(part))))
    return "FT.INFO shows a prefix or a field that is not UTF-8";
  const info = fieldsOf(withBulkStrings(reply));
  const [definition, attributes] = [
    fieldsOf(info.get("index_definition")),
    info.get("attributes") ?? info.get("fields"),
  ];
  if (!Array.isArray(definition.get("prefixes")) || !Array.isArray(attributes)) return UNKNOWN_FORM;
  const unknown: string[] = [];
  const words = [
    ...optionWords(info, definition, unknown),
    "SCHEMA",
    ...listOf(attributes).flatMap((attribute) => fieldWords(attribute, unknown)),
  ];
  const parsed = parse([name, ...words.map((word) => latin1Bytes(word))]);
  if (typeof parsed === "string") return parsed;
  const [option] = unknown;
  return option === undefined
    ? [name, ...parsed.args.slice(1)]
    : `the option ${describeBytes(latin1Bytes(option))} is not supported`;
}
