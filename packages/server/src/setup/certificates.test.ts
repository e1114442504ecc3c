import { X509Certificate } from "node:crypto";
import { expect, test } from "vitest";
import { Authority, newAuthority, newKey } from "./certificates.ts";

const NOW_MS = Date.UTC(2045, 0, 1);
const pem = (text: string) => ({ path: "file", text });

test.for([
  ["10.0.0.1", "checkIP"],
  ["fd00::1", "checkIP"],
  ["fd00::", "checkIP"],
  ["::1", "checkIP"],
  ["2001:db8:1:2:3:4:5:6", "checkIP"],
  ["db-1.example.com", "checkHost"],
] as const)("a node's certificate is valid for %s", async ([host, check]) => {
  const key = pem(newKey());
  const root = await newAuthority(key, "the CA", NOW_MS);
  const text = await new Authority(key, pem(root)).issue({ name: "a", hosts: [host] }, pem(newKey()), NOW_MS);
  const [certificate, ca] = [new X509Certificate(text), new X509Certificate(root)];
  expect([certificate.checkIssued(ca), certificate.verify(ca.publicKey)]).toEqual([true, true]);
  expect(certificate[check](host)).toBe(host);
  expect([certificate.validTo, ca.validTo]).toEqual(["Jan  1 00:00:00 2046 GMT", "Dec 30 00:00:00 2054 GMT"]);
});
