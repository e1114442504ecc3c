import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { PROXY_LIMITS } from "../../core/proxy/index.ts";
import { TestAuthority } from "../../platform/tls/testing/authority.ts";
import { type ConfigContext, clientLimits, type ProxyConfig, proxyConfigOf } from "./config.ts";
import { checkProxySettings } from "./settings.ts";

const label = (name: string): string => name;

/** No test here opens a socket. */
const configOf = async (given: object, context: Partial<ConfigContext> = {}): Promise<ProxyConfig> =>
  proxyConfigOf(checkProxySettings({ url: "redis://db1,db2:7000", ...given }, label), {
    label,
    warn: () => {},
    listenDefault: "127.0.0.1:6379",
    ...context,
  });

test("the defaults are a plain port on loopback, with the limits of core", async () => {
  const { pauseMsMax, bufferBytesMax } = PROXY_LIMITS;
  const seeds = [
    { host: "db1", port: 6379 },
    { host: "db2", port: 7000 },
  ];
  expect(await configOf({})).toMatchObject({
    site: { seeds, tls: undefined, credentials: undefined },
    listen: [{ host: "127.0.0.1", port: 6379 }],
    standby: undefined,
    http: undefined,
    exposedAt: undefined,
    pauseMsMax,
    bufferBytesMax,
  });
});

test("addresses and limits are converted", async () => {
  const listen = ["7000", "[::1]:0", "unix:/run/a", "/run/b"];
  expect(await configOf({ listen, bufferMib: 2, maxPauseSeconds: 3, maxClients: 4 })).toMatchObject({
    listen: [{ host: "127.0.0.1", port: 7000 }, { host: "::1", port: 0 }, { path: "/run/a" }, { path: "/run/b" }],
    socketMode: 0o600,
    bufferBytesMax: 2 * 1024 * 1024,
    pauseMsMax: 3_000,
    clientsMax: 4,
  });
});

test("credentials come from the options, else from each site's URL, else from the variables", async () => {
  const fallback = { user: "variable", password: "v" };
  const urls = { url: "redis://me:u@db1", standbyUrl: "rediss://db4/0" };
  expect(await configOf(urls, { fallback })).toMatchObject({
    site: { credentials: { user: "me", password: "u" }, tls: undefined },
    standby: { credentials: fallback, tls: {} },
  });
  const { site } = await configOf({ ...urls, password: "o" }, { fallback });
  expect(site.credentials).toEqual({ user: "me", password: "o" });
});

test.each([
  [{ url: undefined }, "url is not set"],
  [{ url: "redis://:secret@db1/2" }, "url must not name a database"],
  [{ standbyUrl: "redis://:secret@db1/2" }, "standbyUrl must not name a database"],
  [{ url: "http://:secret@db1" }, "url must name the RESP ports"],
  [{ url: "sherds://:secret@db1" }, "url must name the RESP ports"],
  [{ url: "redis://secret@db1" }, "The user for url needs a password"],
  [{ url: "rediss://:secret@db1", tls: false }, "the scheme of url requires it"],
  [{ url: "redis://:secret@localhost" }, "url names localhost:6379, where the proxy itself would listen"],
  [{ url: "127.0.0.1:1", listen: "0.0.0.0:1" }, "where the proxy itself would listen"],
  [{ listen: "redis://:secret@localhost:1" }, "listen must be an address such as"],
  [{ listen: "127.0.0.1:65536" }, "listen must be an address such as"],
  [{ listen: [] }, "listen must be 1 to 16 addresses"],
  [{ httpListen: "unix:/run/a" }, "httpListen must be an address such as"],
  [{ cert: "a.pem" }, "cert and key must be used together"],
  [{ tlsCert: "a.pem" }, "tlsCert is set, but not tlsKey"],
  [{ tlsCert: "a.pem", tlsKey: "a.key", listen: "/run/a" }, "tlsCert has no effect without a TCP port"],
  [{ socketMode: 0o660 }, "socketMode has no effect without a Unix socket"],
  [{ socketMode: 660, listen: "/run/a" }, "socketMode must be an integer from 0 to 511"],
  [{ httpPassword: "secret" }, "httpPassword has no effect without httpListen"],
  [{ standbyCa: "a.pem" }, "standbyCa has no effect without standbyUrl"],
  [{ maxClient: 1 }, "maxClient is not an option of the proxy; did you mean maxClients?"],
  [{ password: ["secret"] }, "password must be a string"],
])("%j is refused, without showing the password", async (given, expected) => {
  const refusal = configOf(given);
  await expect(refusal).rejects.toThrow(expected);
  await expect(refusal).rejects.toMatchObject({
    code: "SHERD_CONFIG_INVALID",
    message: expect.not.stringContaining("secret") as string,
  });
});

test("a standby with its own CA is verified with that, and gets no certificate", async () => {
  const { cert, key, ca } = await (await TestAuthority.create()).issue("proxy");
  const { ca: standbyCa } = await (await TestAuthority.create()).issue("other");
  const given = { cert, key, ca, standbyUrl: "redis://db4" };
  const shared = await configOf(given);
  expect(shared.standby?.tls).toBe(shared.site.tls);
  const { site, standby } = await configOf({ ...given, standbyCa });
  expect({ ...site.tls }).toEqual({ ...shared.site.tls });
  expect({ ...standby?.tls }).toEqual({ ca: readFileSync(standbyCa) });
});

test("an address beyond loopback is exposed, unless clients need a certificate or the network is trusted", async () => {
  const { cert: tlsCert, key: tlsKey, ca: tlsCa } = await (await TestAuthority.create()).issue("proxy");
  const exposedAt = async (given: object) => (await configOf({ listen: ["1", "0.0.0.0:2"], ...given })).exposedAt;
  expect(await exposedAt({})).toEqual({ host: "0.0.0.0", port: 2 });
  expect(await exposedAt({ tlsCert, tlsKey, tlsCa, tlsClientAuth: "optional" })).toBeDefined();
  expect(await exposedAt({ tlsCert, tlsKey, tlsCa })).toBeUndefined();
  expect(await exposedAt({ insecure: true })).toBeUndefined();
});

test.each([
  [{ httpListen: "1" }, "anyone"],
  [{ httpListen: "0.0.0.0:1" }, "nobody"],
  [{ httpListen: "0.0.0.0:1", insecure: true }, "anyone"],
  [{ httpListen: "0.0.0.0:1", tlsCert: "a.pem", tlsKey: "a.key" }, "nobody"],
  [{ httpListen: "0.0.0.0:1", tlsCert: "a.pem", tlsKey: "a.key", tlsCa: "ca.pem" }, "anyone"],
  [{ httpListen: "1", httpPassword: "p", insecure: true }, { password: "p" }],
])("with %j, the details are for %j", async (given, details) => {
  expect((await configOf(given)).http?.details).toEqual(details);
});

test("the limit on open files lowers the number of clients, with a warning", () => {
  const warnings: string[] = [];
  const limitsAt = (openFiles: number) => clientLimits(1_000, openFiles, (text) => warnings.push(text));
  expect(limitsAt(2_192).clientsMax).toBe(1_000);
  expect(warnings).toEqual([]);
  expect(limitsAt(1_024)).toEqual({ clientsMax: 416, socketsMax: 416 });
  expect(warnings).toEqual([expect.stringContaining("allows 416 clients instead of 1000; raise it to 2192")]);
  expect(() => limitsAt(128)).toThrow("leaves no room for clients");
});
