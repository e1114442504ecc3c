import { readFileSync, writeFileSync } from "node:fs";
import { expect, test } from "vitest";
import { type Certificate, type CertificateUse, readCertificate } from "./certificate.ts";
import { TestAuthority } from "./testing/authority.ts";

const until = (days: number) => ({ notAfterMs: Date.now() + days * 86_400_000 });
const textOf = (authorities: readonly TestAuthority[]): string => authorities.map(({ text }) => text).join("");

/** Reads a certificate that is valid for 60 days. */
async function read(
  issuer: TestAuthority,
  presented: TestAuthority[],
  trusted: TestAuthority[],
  use: CertificateUse = "node",
): Promise<Certificate> {
  const files = await issuer.issue("node");
  writeFileSync(files.cert, `${readFileSync(files.cert, "utf8")}\n${textOf(presented)}`);
  const ca = trusted.length === 0 ? undefined : issuer.write("trusted.pem", textOf(trusted));
  return readCertificate({ ...files, ca }, use, Date.now());
}

/** Returns the flaw, or else the certificate that expires first. */
async function verdict(...args: Parameters<typeof read>): Promise<string> {
  const { flaw, expiry } = await read(...args);
  return (flaw?.detail ?? `${expiry.file}: ${expiry.subject}`).replaceAll(`${args[0].directory}/`, "");
}

test("the earliest expiry in the chain counts, and CAs outside the chain do not", async () => {
  const root = await TestAuthority.create("root", undefined, until(30));
  const middle = await TestAuthority.create("middle", root, until(20));
  const unused = await TestAuthority.create("unused", undefined, until(-1));
  for (const use of ["node", "server", "verifying-server"] as const) {
    expect(await verdict(root, [], [unused, root], use)).toBe("trusted.pem: CN=root");
    expect(await verdict(middle, [middle, unused], [root], use)).toBe("node.pem: CN=middle");
    expect(await verdict(middle, [], [root, middle], use)).toBe("trusted.pem: CN=middle");
  }
  expect(await verdict(middle, [middle], [], "server")).toBe("node.pem: CN=middle");
});

test("a CA that was renewed with the same key replaces its old certificate, in any order", async () => {
  for (const days of [-1, 1]) {
    const old = await TestAuthority.create("root", undefined, until(days));
    const renewed = await TestAuthority.create("root", undefined, { keyOf: old });
    for (const trusted of [[old, renewed], [renewed, old], [renewed]])
      expect(await verdict(old, [old], trusted)).toBe("node.pem: CN=node");
  }
});

test("a cross-signed root depends on the old root only until it is trusted itself", async () => {
  const [old, root] = [await TestAuthority.create("old", undefined, until(5)), await TestAuthority.create("new")];
  const cross = await TestAuthority.create("new", old, { keyOf: root });
  const expired = await TestAuthority.create("new", old, { keyOf: root, ...until(-1) });
  expect(await verdict(root, [cross], [old])).toBe("trusted.pem: CN=old");
  expect(await verdict(root, [cross], [old, root])).toBe("node.pem: CN=node");
  expect(await verdict(root, [expired], [old, root])).toBe("node.pem: CN=node");
  expect(await verdict(root, [expired], [old])).toMatch(/^node.pem: the certificate "CN=new" expired on/);
});

test("a chain that other nodes would refuse has a flaw, which names the certificate and its file", async () => {
  const [root, expired] = [await TestAuthority.create("root"), await TestAuthority.create("old", undefined, until(-1))];
  const middle = await TestAuthority.create("middle", root);
  const stale = await TestAuthority.create("middle", root, { keyOf: middle, ...until(-1) });
  expect(await verdict(expired, [], [root, expired])).toMatch(/^trusted.pem: the certificate "CN=old" expired on/);
  expect(await verdict(middle, [], [middle])).toMatch(
    /^trusted.pem: "CN=middle" is not a root CA.*"CN=root" is missing/,
  );
  expect(await verdict(middle, [middle], [stale, root])).toMatch(/^trusted.pem: the certificate "CN=middle" expired/);
});

test("the handshake finds a fault that only one of its two sides sees", async () => {
  const root = await TestAuthority.create("root");
  for (const usage of ["server", "client"] as const) {
    const middle = await TestAuthority.create("middle", root, { usage });
    expect(await verdict(middle, [middle], [root])).toMatch(/handshake with a node .* fails \(INVALID_PURPOSE\)/);
  }
});

test("a separate CA for clients counts only if their certificates are verified", async () => {
  const root = await TestAuthority.create("root");
  const [soon, expired] = [
    await TestAuthority.create("soon", undefined, until(1)),
    await TestAuthority.create("old", undefined, until(-1)),
  ];
  expect(await verdict(root, [], [expired, soon], "verifying-server")).toBe("trusted.pem: CN=soon");
  expect(await verdict(root, [], [expired], "verifying-server")).toMatch(/"CN=old" expired on/);
  expect(await verdict(root, [], [expired], "server")).toBe("node.pem: CN=node");
});

test("a self-signed certificate can be its own CA", async () => {
  const { ca, key } = await TestAuthority.create("self");
  const certificate = await readCertificate({ cert: ca, key, ca }, "node", Date.now());
  expect(certificate).toMatchObject({ flaw: undefined, expiry: { subject: "CN=self" } });
});

test("the file of the client ports may have a certificate that is commented out in any way", async () => {
  const root = await TestAuthority.create("root");
  const files = await root.issue("node");
  writeFileSync(files.cert, `${readFileSync(files.cert, "utf8")}\n${root.text.replace(/^/gm, "; ")}`);
  expect(await readCertificate(files, "server", Date.now())).toMatchObject({ subject: "CN=node", flaw: undefined });
});
