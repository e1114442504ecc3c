import { once } from "node:events";
import { createServer as createHttpServer, get as httpGet } from "node:http";
import { request } from "node:https";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { HttpProxies, isExempt } from "./http-proxy.ts";

test.each([
  ["", "store.example.com", false],
  ["*", "store.example.com", true],
  ["other, EXAMPLE.com", "store.example.com", true],
  [".example.com", "example.com", true],
  ["*.example.com", "store.example.com", true],
  ["example.com", "anexample.com", false],
  ["example.com:443", "example.com", true],
  ["example.com:9000", "example.com", false],
  ["10.0.0.0/8", "10.1.2.3", true],
  ["10.0.0.0/8", "11.1.2.3", false],
  ["10.0.0.0/80", "10.1.2.3", false],
  ["2.3", "10.1.2.3", false],
  ["::1", "::1", true],
  ["[::1]:443", "::1", true],
  ["fd00::/8", "fd12::1", true],
])("NO_PROXY=%s exempts %s: %s", (noProxy, host, expected) => {
  expect(isExempt(noProxy, host, 443)).toBe(expected);
});

test("only the two variables name proxies", () => {
  expect(new HttpProxies({ ALL_PROXY: "socks5://127.0.0.1", https_proxy: "" }, 1).agents).toEqual({});
});

test("a value that is no HTTP proxy fails only the requests that need it, and its password is not shown", async () => {
  const server = createHttpServer((_request, response) => response.end()).listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const get = (env: NodeJS.ProcessEnv) => {
    const { httpAgent } = new HttpProxies(env, 1).agents;
    return once(httpGet({ host: "127.0.0.1", port, agent: httpAgent, headers: { connection: "close" } }), "response");
  };
  const socks = "socks5://me:secret@127.0.0.1";
  for (const env of [{ HTTPS_PROXY: socks }, { HTTP_PROXY: socks, NO_PROXY: "127.0.0.1" }])
    expect(await get(env)).toMatchObject([{ statusCode: 200 }]);
  await expect(get({ HTTP_PROXY: socks })).rejects.toThrow(/^HTTP_PROXY or http_proxy is not the URL(?!.*secret)/);
});

test.each([
  ["after the timeout", 50, false],
  ["when the store is closed", 600_000, true],
])("a proxy that never answers is disconnected %s", async (_when, timeoutMs, closes) => {
  const server = createServer().listen(0, "127.0.0.1");
  onTestFinished(() => void server.close());
  await once(server, "listening");
  const { port } = server.address() as AddressInfo;
  const proxies = new HttpProxies({ HTTPS_PROXY: `127.0.0.1:${port}` }, timeoutMs);
  const failed = once(request({ host: "127.0.0.1", port, agent: proxies.agents.httpsAgent }).end(), "error");
  const [socket] = (await once(server, "connection")) as [Socket];
  if (closes) proxies.close();
  await once(socket.resume(), "close");
  expect(await failed).toEqual([expect.any(Error)]);
});
