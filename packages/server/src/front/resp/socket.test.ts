import { expect, test } from "vitest";
import { socketAddress } from "./socket.ts";

test("an IPv4 client has the same address on a port that also listens on IPv6", () => {
  const hosts = ["127.0.0.1", "::ffff:127.0.0.1", "::1"];
  expect(hosts.map((host) => socketAddress(host, 1))).toEqual(["127.0.0.1:1", "127.0.0.1:1", "[::1]:1"]);
});
