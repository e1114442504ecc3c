import { expect, test } from "vitest";
import { EventLog } from "../../core/service/event-log/index.ts";
import { LOGIN_PERIOD_MS, LOGIN_SOURCES_MAX, LoginSummaries } from "./logins.ts";

function open() {
  let nowMs = 0;
  const log = new EventLog(
    { wallMs: () => nowMs, monotonicMs: () => nowMs, log: () => undefined },
    [],
    () => undefined,
  );
  const logins = new LoginSummaries(log, 0);
  const pass = (ms: number): void => {
    nowMs += ms;
    logins.recordDue(nowMs);
  };
  return {
    logins,
    pass,
    shown: () => log.latest(9_999).map(({ user, address, count }) => `${user} ${address} ${count}`),
  };
}

test("the first login is recorded at once, and further ones as one event per period", () => {
  const { logins, pass, shown } = open();
  const logIn = (port: number): void => logins.add({ user: "app", address: `[::1]:${port}`, protocol: "RESP" });
  for (let port = 1; port <= 1_000; port += 1) logIn(port);
  pass(LOGIN_PERIOD_MS - 1);
  expect(shown()).toEqual(["app [::1] 1"]);
  pass(1);
  pass(LOGIN_PERIOD_MS);
  logIn(1);
  expect(shown()).toEqual(["app [::1] 1", "app [::1] 999", "app [::1] 1"]);
});

test("many reported addresses hide no socket's address, and many sockets' addresses hide no user", () => {
  const { logins, shown } = open();
  for (let at = 0; at < 5_000; at += 1)
    logins.add({ user: "app", address: "proxy:1", protocol: "RESP", reportedAddress: `client-${at}:1` });
  logins.add({ user: "admin", address: "desk:1", protocol: "RESP", reportedAddress: "other:1" });
  expect([shown().length, shown()[0]]).toEqual([LOGIN_SOURCES_MAX + 2, "admin desk 1"]);
  for (let at = 0; at < 5_000; at += 1) logins.add({ user: "app", address: `host-${at}:1`, protocol: "RESP" });
  logins.add({ user: "bob", address: "desk:1", protocol: "RESP" });
  expect([shown().length, shown()[0]]).toEqual([2 * LOGIN_SOURCES_MAX + 2, "bob undefined 1"]);
});
