import { writeFileSync } from "node:fs";
import { expect, onTestFinished, test } from "vitest";
import { TestAuthority } from "../platform/tls/testing/authority.ts";
import { checkExposure } from "./exposure.ts";
import { NodeTls, tlsSettings } from "./tls.ts";

const PAIR = { tlsCert: "c.pem", tlsKey: "c.key" };
const CLIENT_FILES = { cert: "c.pem", key: "c.key", ca: undefined };

test("TLS is off by default, and a certificate alone enables it for clients without client certificates", () => {
  expect(tlsSettings({})).toEqual({ clients: undefined, peers: undefined });
  expect(tlsSettings(PAIR)).toEqual({ clients: { files: CLIENT_FILES, clientAuth: "no" }, peers: undefined });
});

test("with a CA, clients need certificates by default, and nodes use the same files", () => {
  const files = { cert: "c.pem", key: "c.key", ca: "ca.pem" };
  expect(tlsSettings({ ...PAIR, tlsCa: "ca.pem" })).toEqual({
    clients: { files, clientAuth: "require" },
    peers: files,
  });
  for (const clientAuth of ["no", "optional", "require"] as const) {
    const { clients, peers } = tlsSettings({ ...PAIR, tlsCa: "ca.pem", tlsClientAuth: clientAuth });
    expect([clients?.clientAuth, peers]).toEqual([clientAuth, files]);
  }
});

test("nodes may have their own certificate files, with or without TLS for clients", () => {
  const own = { peerTlsCert: "p.pem", peerTlsKey: "p.key", peerTlsCa: "p-ca.pem" };
  const peers = { cert: "p.pem", key: "p.key", ca: "p-ca.pem" };
  expect(tlsSettings(own)).toEqual({ clients: undefined, peers });
  expect(tlsSettings({ ...PAIR, tlsCa: "ca.pem", ...own }).peers).toEqual(peers);
});

test.each([
  [{ tlsCert: "c" }, "tlsCert is set, but not tlsKey (--tls-key)."],
  [{ tlsKey: "k" }, "tlsKey is set, but not tlsCert (--tls-cert)."],
  [{ tlsCa: "a" }, "tlsCa is set, but not tlsCert (--tls-cert) and tlsKey (--tls-key)."],
  [{ tlsClientAuth: "no" }, "tlsClientAuth is set, but not tlsCert (--tls-cert) and tlsKey (--tls-key)."],
  [{ ...PAIR, tlsClientAuth: "optional" }, "tlsClientAuth is set, but not tlsCa (--tls-ca)."],
  [
    { ...PAIR, peerTlsCa: "a" },
    "peerTlsCa is set, but not peerTlsCert (--peer-tls-cert) and peerTlsKey (--peer-tls-key).",
  ],
] as const)("a part that is missing is named: %j", (values, detail) => {
  expect(() => tlsSettings(values)).toThrow(expect.objectContaining({ code: "SHERD_CONFIG_INVALID", detail }));
});

test("client and peer certificates are loaded, reloaded and reported, and an invalid one fails the start", async () => {
  const authority = await TestAuthority.create();
  const [clients, peers] = [await authority.issue("c"), await authority.issue("p")];
  const tls = await NodeTls.open({ clients: { files: clients, clientAuth: "no" }, peers }, () => undefined);
  onTestFinished(() => tls.close());
  expect(tls.facts).toMatchObject({ clients: { subject: "CN=c" }, peers: { subject: "CN=p" } });
  await Promise.all([authority.replace(clients, "c2"), authority.replace(peers, "p2")]);
  await tls.reload();
  expect(tls.facts).toMatchObject({
    clients: { subject: "CN=c2", reloads: 1 },
    peers: { subject: "CN=p2", reloads: 1 },
  });
  const missing = { clients: { files: clients, clientAuth: "no" as const }, peers: { ...peers, key: "/no/such.key" } };
  await expect(NodeTls.open(missing, () => undefined)).rejects.toMatchObject({ code: "SHERD_TLS_CERTIFICATE" });
});

const kindsOf = (tls: NodeTls): string[] => [...new Set(tls.status().problems.map(({ kind }) => kind))];

test("a change to an intermediate CA is refused on all ports until its root is there", async () => {
  const [old, root] = [await TestAuthority.create("old"), await TestAuthority.create("root")];
  const [issuing, files] = [await TestAuthority.create("issuing", root), await old.issue("before")];
  const settings = { clients: { files, clientAuth: "require" as const }, peers: files };
  const tls = await NodeTls.open(settings, () => undefined);
  onTestFinished(() => tls.close());
  const trusting = async (...authorities: TestAuthority[]) => {
    writeFileSync(files.ca, authorities.map(({ text }) => text).join(""));
    await tls.reload();
    return [tls.facts.clients?.subject, tls.facts.peers?.subject, ...kindsOf(tls)];
  };
  expect(await trusting(old, issuing)).toEqual(["CN=before", "CN=before"]);
  await issuing.replace(files, "after");
  expect(await trusting(old, issuing)).toEqual(["CN=before", "CN=before", "certificate-unusable"]);
  await expect(NodeTls.open(settings, () => undefined)).rejects.toThrow(/is not a root CA/);
  expect(await trusting(old, issuing, root)).toEqual(["CN=after", "CN=after"]);
  expect(await trusting(issuing, root)).toEqual(["CN=after", "CN=after"]);
});

test("a single node without its root CA starts and renews its certificate, and reports the flaw", async () => {
  const issuing = await TestAuthority.create("issuing", await TestAuthority.create("root"));
  const files = await issuing.issue("before");
  const tls = await NodeTls.open({ clients: { files, clientAuth: "no" }, peers: files }, () => undefined, {
    isAlone: true,
  });
  onTestFinished(() => tls.close());
  await issuing.replace(files, "after");
  await tls.reload();
  await tls.clients?.identity.check();
  expect(tls.facts.clients).toMatchObject({ subject: "CN=after", reloads: 1 });
  expect(kindsOf(tls)).toEqual(["certificate-unusable"]);
});

// --- Exposure

const files = { cert: "c", key: "k", ca: "a" };
const both = { clients: { files, clientAuth: "require" as const }, peers: files };

test.each(["127.0.0.1", "127.9.9.9", "::1", "localhost"])("on %s nothing is asked for", async (listenHost) => {
  await checkExposure({ listenHost });
});

test.each(["0.0.0.0", "::", "10.0.0.1", "2001:db8::1", "::ffff:10.0.0.1", "no..host"])(
  "on %s a node without TLS and passwords starts only with --insecure",
  async (listenHost) => {
    const refused = (detail: RegExp): unknown =>
      expect.objectContaining({ code: "SHERD_INSECURE", detail: expect.stringMatching(detail) });
    await expect(checkExposure({ listenHost })).rejects.toEqual(refused(/neither a password.*peer port has no TLS/));
    await expect(checkExposure({ listenHost, passwords: true })).rejects.toEqual(
      refused(/but the peer port has no TLS/),
    );
    const clientsOnly = { clients: both.clients, peers: undefined };
    await expect(checkExposure({ listenHost, tls: clientsOnly })).rejects.toEqual(refused(/but the peer port/));
    await expect(checkExposure({ listenHost, tls: { peers: files } })).rejects.toEqual(refused(/neither a password/));
    await checkExposure({ listenHost, tls: both });
    await checkExposure({ listenHost, tls: { peers: files }, passwords: true });
    await checkExposure({ listenHost, insecure: true });
  },
);
