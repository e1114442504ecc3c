import { expect, test } from "vitest";
import { latin1Bytes } from "../../../base/index.ts";
import { KnownProxies, PROXIES_MAX } from "./known-proxies.ts";

const REPORT = { id: "a", host: "app", listen: "127.0.0.1:6379", version: "1", uptimeMs: 5, clients: 2, timedOut: 0 };
const reportWith = (fields: object): string => JSON.stringify({ ...REPORT, ...fields });

function probe(proxies: KnownProxies, text: string, isAuthenticated = true) {
  const client = { isAuthenticated, socket: { remoteAddress: "[fd00::7]:40000" } };
  proxies.onProbe(client, latin1Bytes(text));
  return client;
}

function listAfter(text: string, isAuthenticated = true) {
  const proxies = new KnownProxies({ nowMs: 0 });
  probe(proxies, text, isAuthenticated);
  return proxies.list().list;
}

test.each([
  "",
  "null",
  "[]",
  "{",
  reportWith({ more: "x".repeat(5_000) }),
  ...Object.keys(REPORT).flatMap((field) => [undefined, null, {}, -1].map((value) => reportWith({ [field]: value }))),
  reportWith({ timedOutAgoMs: "1" }),
])("malformed report %# is not listed", (text) => {
  expect(listAfter(text)).toEqual([]);
});

test("texts are cut and printable, and a report cannot set what the node has observed", () => {
  const text = reportWith({ host: "\u001b[2J\nb\u009b", version: "v".repeat(100), address: "x", later: 1 });
  const shown = { host: "?[2J?b?", version: `${"v".repeat(61)}...`, address: "fd00::7" };
  expect(listAfter(text)).toEqual([{ ...REPORT, ...shown, isConnected: true, heardAgoMs: 0 }]);
});

test("a client that has not authenticated is not listed", () => {
  expect(listAfter(reportWith({}), false)).toEqual([]);
});

test("a full list keeps the connected proxies, and says how many it omits", () => {
  const proxies = new KnownProxies({ nowMs: 0 });
  for (let at = 0; at < PROXIES_MAX + 50; at += 1) proxies.onClose(probe(proxies, reportWith({ id: `gone-${at}` })));
  for (const id of ["a", "b", "c"]) probe(proxies, reportWith({ id, timedOut: Number(id === "b") }));
  const { list, omitted } = proxies.list();
  expect([list.length, omitted]).toEqual([PROXIES_MAX, 3]);
  expect(list.slice(0, 4).map(({ id }) => id)).toEqual(["b", "a", "c", "gone-50"]);
});
