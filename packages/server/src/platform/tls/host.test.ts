import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { isValidForHost } from "./host.ts";
import { TestAuthority } from "./testing/authority.ts";

test("a certificate is valid for the hosts that clients accept", async () => {
  const authority = await TestAuthority.create();
  const { cert } = await authority.make("subject", { hosts: ["*.db.example", "a.example", "10.0.0.1", "fe80::1"] });
  const leaf = new X509Certificate(cert);
  const valid = ["a.db.example", "A.Example", "a.example.", "10.0.0.1", "fe80:0:0::1", "fe80::1%eth0"];
  const invalid = ["db.example", "a.b.db.example", "a", "subject", "10.0.0.10", "fe80::2"];
  expect([...valid, ...invalid].filter((host) => isValidForHost({ leaf }, host))).toEqual(valid);
});
