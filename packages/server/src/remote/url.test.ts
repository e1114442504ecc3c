import { expect, test } from "vitest";
import { NODES_MAX } from "../core/base/index.ts";
import { addressText } from "./address.ts";
import { parseClusterUrl } from "./url.ts";

test.each([
  ["db1", "db1:6379", {}],
  ["[::1]:7000, db2", "[::1]:7000,db2:6379", {}],
  ["redis://db1/\r", "db1:6379", {}],
  ["redis://:secret@db1:7000/0", "db1:7000", { password: "secret", database: 0 }],
  ["REDISS://me:p%25a@s:/s@[::1]/12", "[::1]:6379", { tls: true, user: "me", password: "p%a@s:/s", database: 12 }],
  ["sherds://me:a,b@db1,db2:1", "db1:7379,db2:1", { tls: true, user: "me", password: "a,b" }],
  ["valkey://db1", "db1:6379", {}],
  ["valkeys://me@db1", "db1:6379", { tls: true, user: "me" }],
  ["redis://me:a?b=c@db1", "db1:6379", { user: "me", password: "a?b=c" }],
  ["redis://me@corp:p@ss,word@db1", "db1:6379", { user: "me@corp", password: "p@ss,word" }],
  ["https://db1", "db1:7080", { tls: true, protocol: "http" }],
])("%j is parsed", (text, addresses, fields) => {
  const { nodes, ...rest } = parseClusterUrl(text, "--url");
  expect([nodes.map(addressText).join(), rest]).toEqual([addresses, { protocol: "resp", ...fields }]);
});

test.each([
  "",
  "db1,",
  "me:secret@db1",
  "ftp://:secret@db1",
  "redis://:secret@db1/x",
  "redis://:secret@db1?db=2",
  "redis://db1/0?password=secret@ss",
  "redis://db1:6379?db=1&password=secret@ss",
  "redis://me:secret@db1/0?name=a@b",
  "sherd://me:secret@db1,me:secret@db2",
  "sherd://:secret@[::1]:1,:secret@db2",
  "sherd://db1:7379,me:secret@db2",
  "sherd://me@db1,me@db2",
  "valkey://db1,valkey://:secret@db2",
  "redis://:secret@db1:0",
  "redis://:secret%@db1",
  "redis://:secret@db1,redis://:secret@db2",
  `${"db,".repeat(NODES_MAX)}db`,
])("a malformed URL is refused without repeating the password (%#)", (text) => {
  expect(() => parseClusterUrl(text, "--from")).toThrow(/^SHERD_CONFIG_INVALID: --from (?!.*secret)/);
});
