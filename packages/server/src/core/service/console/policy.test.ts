import { expect, test } from "vitest";
import { DEFAULT_USER_RULES, parseUser } from "../../execution/acl/index.ts";
import { ConsolePolicy, type Visitor } from "./policy.ts";

const policy = new ConsolePolicy({ mode: "protected", hosts: ["::", "DB.example"] });
const LOCAL: Visitor = {
  host: "127.0.0.1:7080",
  origin: undefined,
  fetchSite: undefined,
  address: "127.0.0.1",
  isProxied: false,
  isTls: false,
  hasCertificate: false,
};

test("only IP addresses, localhost and configured names are hosts of the console", () => {
  const isServed = (host: string | undefined): boolean => policy.hostRefusalOf({ ...LOCAL, host }) === undefined;
  const own = ["localhost", "LOCALHOST:1", "10.0.0.1:7080", "[::1]:7080", "db.example", "db.example.:80"];
  expect(own.filter((host) => !isServed(host))).toEqual([]);
  const foreign = ["127.0.0.1.other.example", "localhost.other.example", "x.db.example", "a@localhost", "", undefined];
  expect(foreign.filter(isServed)).toEqual([]);
});

test("a page without TLS is foreign to a port with TLS", () => {
  const refusalOf = (origin: string, isTls: boolean) => policy.originRefusalOf({ ...LOCAL, origin, isTls });
  expect(refusalOf("https://127.0.0.1:7080", true)).toBeUndefined();
  expect(refusalOf("https://127.0.0.1:7080", false)).toBeUndefined();
  expect(refusalOf("http://127.0.0.1:7080", true)).toContain("another web page");
});

test.each<[Partial<Visitor>, boolean]>([
  [{}, true],
  [{ address: "::1", host: "[::1]:7080" }, true],
  [{ address: "::ffff:127.0.0.1", host: "localhost" }, true],
  [{ address: "192.0.2.1" }, false],
  [{ address: "192.0.2.1", hasCertificate: true }, true],
  [{ isProxied: true }, false],
  [{ host: "db.example" }, false],
])("a user without a password gets data with %j: %s", (visitor, gets) => {
  const user = parseUser({ name: "default", rules: DEFAULT_USER_RULES });
  expect(policy.dataRefusalOf(user, { ...LOCAL, ...visitor }) === undefined).toBe(gets);
});
