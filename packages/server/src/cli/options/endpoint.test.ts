import { expect, test } from "vitest";
import { parseEndpoint } from "./endpoint.ts";

test.each([
  ["db1", { host: "db1", port: 6379 }],
  ["[::1]:7000", { host: "::1", port: 7000 }],
  ["redis://db1/", { host: "db1", port: 6379 }],
  ["redis://:secret@db1:7000/0", { host: "db1", port: 7000, password: "secret", database: 0 }],
  [
    "REDISS://me:p%25a@s:/s@[::1]/12",
    { host: "::1", port: 6379, tls: true, user: "me", password: "p%a@s:/s", database: 12 },
  ],
])("%s is parsed", (text, endpoint) => {
  expect(parseEndpoint(text, "--from")).toEqual(endpoint);
});

test.each([
  "",
  "http://:secret@db1",
  "redis://:secret@db1/x",
  "redis://:secret@db1?db=2",
  "redis://:secret@db1:0",
  "redis://:secret%@db1",
])("%s is refused without repeating the password", (text) => {
  expect(() => parseEndpoint(text, "--from")).toThrow(/^SHERD_CONFIG_INVALID: --from (?!.*secret)/);
});
