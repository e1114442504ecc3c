import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import { parseObjectUrl } from "./open.ts";
import { S3Store } from "./s3.ts";
import { S3Requests } from "./s3-requests.ts";
import { bytesOfPart, PARTS_MAX } from "./s3-upload.ts";
import { namesIn } from "./testing/contract.ts";
import { awsEnvironment } from "./testing/environment.ts";

/* Faults that a real store does not show on demand. The long suite `object-storage` uses a real one. */

type Reply = (response: ServerResponse, requests: readonly IncomingMessage[]) => unknown;

const MIB = 1024 * 1024;
const X = Buffer.from("x");
const ok =
  (body: string | Buffer = "", headers = {}): Reply =>
  (response) =>
    response.writeHead(200, headers).end(body);
const fail =
  (status: number, code: string): Reply =>
  (response) =>
    response.writeHead(status).end(`<Error><Code>${code}</Code><Message>No.</Message></Error>`);
const reset: Reply = (response) => response.destroy();
const exists = fail(412, "PreconditionFailed");
const started = ok("<InitiateMultipartUploadResult><UploadId>u</UploadId></InitiateMultipartUploadResult>");

/** Starts a server that gives the replies in order, and then repeats the last one. */
async function serve(replies: Reply[], timeouts = {}, environment = (_port: number): NodeJS.ProcessEnv => ({})) {
  const requests: IncomingMessage[] = [];
  const server = createServer((request, response) => {
    const reply = replies[requests.push(request) - 1] ?? replies.at(-1);
    request.resume().on("end", () => reply?.(response, requests));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  for (const [name, value] of Object.entries({ ...awsEnvironment(port), ...environment(port) }))
    vi.stubEnv(name, value);
  const store = new S3Store(await S3Requests.open({ idleMs: 20_000, retryMs: 20_000, ...timeouts }), "bucket", "p/");
  onTestFinished(() => {
    store.close();
    server.close().closeAllConnections();
    vi.unstubAllEnvs();
  });
  return { store, requests };
}

function fileWith(text: string): string {
  const directory = mkdtempSync(join(tmpdir(), "sherd-aws-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, "file"), text);
  return join(directory, "file");
}

test.for(["gs://b/k", "s3://", "s3://id:secret@b/k", "s3://b//k", "s3://b/a/../k"])("%s is refused", (url) => {
  expect(() => parseObjectUrl(url)).toThrow(/^SHERD_CONFIG_INVALID(?!.*secret)/);
});

test("the parts are within the limits of S3, and hold 1 TiB", () => {
  const mib = Array.from({ length: PARTS_MAX }, (_, at) => bytesOfPart(at + 1) / MIB);
  expect(mib.filter((size) => size < 5 || size > 5 * 1024)).toEqual([]);
  expect(mib.reduce((sum, size) => sum + size)).toBeGreaterThan(1024 * 1024);
});

test("a read survives overload, a proxy's error page, and a body that stalls or breaks off", async () => {
  const stall: Reply = (response) => response.writeHead(200, { "content-length": 9 }).write("ab");
  const cut: Reply = (response) =>
    response.writeHead(200, { "content-length": 9 }).write("ab", () => response.destroy());
  const page: Reply = (response) => response.writeHead(502).end("<html><hr>Bad Gateway</body>");
  const { store } = await serve([fail(503, "SlowDown"), page, stall, cut, ok("x")], { idleMs: 300 });
  expect(await store.get("k")).toEqual(X);
});

test("silence ends in a temporary error, and closing ends a call at once", async () => {
  const silent = await serve([() => {}], { idleMs: 50, retryMs: 100 });
  await expect(silent.store.get("k")).rejects.toThrow("SHERD_STORAGE_UNAVAILABLE: s3://bucket/p/k: there was no reply");
  const closing: { store: S3Store } = await serve([() => closing.store.close()], { idleMs: 3_600_000 });
  await expect(closing.store.get("k")).rejects.toThrow("SHERD_INTERRUPTED");
});

test.for([
  [403, "AccessDenied"],
  [404, "NoSuchBucket"],
] as const)("%i %s is neither retried nor taken for a missing object", async ([status, code]) => {
  const { store } = await serve([fail(status, code), ok()]);
  await expect(store.get("k")).rejects.toThrow(`SHERD_STORAGE_REFUSED: s3://bucket/p/k: No (${code}, HTTP ${status}).`);
});

test("a listing says which objects cannot be read in their storage class", async () => {
  const classes = ["DEEP_ARCHIVE", "GLACIER", "GLACIER_IR", "STANDARD"];
  const entries = classes.map(
    (name) => `<Contents><Key>p/${name}</Key><StorageClass>${name}</StorageClass></Contents>`,
  );
  const { store } = await serve([ok(`<ListBucketResult><Name>bucket</Name>${entries.join("")}</ListBucketResult>`)]);
  const found = [];
  for await (const { unreadableClass } of store.list("")) found.push(unreadableClass);
  expect(found).toEqual(["DEEP_ARCHIVE", "GLACIER", undefined, undefined]);
});

test("a store without conditional writes is refused before the object is written", async () => {
  for (const reply of [ok(), fail(501, "NotImplemented")]) {
    const { store, requests } = await serve([reply]);
    await expect(store.create("k", X)).rejects.toThrow(/SHERD_STORAGE_REFUSED.*If-None-Match/);
    expect(requests.filter(({ url }) => url?.startsWith("/bucket/p/k"))).toEqual([]);
  }
});

test("each check of the permission to write asks the store", async () => {
  const { store } = await serve([exists, fail(403, "AccessDenied")]);
  await store.checkWrites();
  await expect(store.checkWrites()).rejects.toThrow(/SHERD_STORAGE_REFUSED.*AccessDenied/);
});

test("a conditional write succeeds after a conflict and a lost reply", async () => {
  const { store } = await serve([exists, fail(409, "ConditionalRequestConflict"), reset, exists, ok("x")]);
  expect(await store.create("k", X)).toBe(true);
});

test("a read fails if the object is replaced, or if the store ignores the range", async () => {
  const range = (from: number, etag: string) =>
    ok(Buffer.alloc(MIB), { etag, "content-range": `bytes ${from}-${from + MIB - 1}/${2 * MIB}` });
  const { store } = await serve([range(0, "a"), range(MIB, "b"), ok(Buffer.alloc(2 * MIB))]);
  await expect(buffer(store.read("k"))).rejects.toThrow("replaced while it was being read");
  await expect(buffer(store.read("k"))).rejects.toThrow("the requested range");
});

test("a listing continues after an empty page, and is refused if it is unordered or cannot be continued", async () => {
  const page = (names: string[], token?: string) =>
    ok(`<ListBucketResult>${names.map((name) => `<Contents><Key>p/${name}</Key></Contents>`).join("")}
      <IsTruncated>${token !== undefined}</IsTruncated><NextContinuationToken>${token ?? ""}</NextContinuationToken>
      </ListBucketResult>`);
  const { store } = await serve([page(["", "a"], "1"), page([], "2"), page(["b"]), page(["b", "a"]), page([], "")]);
  expect(await namesIn(store, "")).toEqual(["a", "b"]);
  await expect(namesIn(store, "")).rejects.toThrow("ascending order");
  await expect(namesIn(store, "")).rejects.toThrow("truncated listing");
});

test.for(["", "<html>Welcome</html>", "<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Ke"])(
  "a listing with status 200 and the body %j is requested again",
  async (body) => {
    const whole = "<IsTruncated>false</IsTruncated><Contents><Key>p/a</Key></Contents>";
    const { store } = await serve([ok(body), ok(`<ListBucketResult>${whole}</ListBucketResult>`)]);
    expect(await namesIn(store, "")).toEqual(["a"]);
  },
);

test.for([true, false])(
  "an upload that has vanished has succeeded only if the object is its own: %s",
  async (isOwn) => {
    const field = "x-amz-meta-sherd-upload";
    const head: Reply = (response, [first]) =>
      response.writeHead(200, { [field]: isOwn ? first?.headers[field] : "other" }).end();
    // S3 can report the failure of a completion in a reply with status 200.
    const { store, requests } = await serve([
      started,
      ok(),
      fail(200, "InternalError"),
      fail(404, "NoSuchUpload"),
      head,
    ]);
    const [result] = await Promise.allSettled([store.put("k", Buffer.alloc(bytesOfPart(1)))]);
    expect([result.status, requests.at(-1)?.method]).toEqual(isOwn ? ["fulfilled", "HEAD"] : ["rejected", "DELETE"]);
  },
);

const NO_KEYS = { AWS_ACCESS_KEY_ID: "", AWS_SECRET_ACCESS_KEY: "" };

test("a profile supplies the credentials and the region, and the bucket is in the path", async () => {
  const { store, requests } = await serve([ok()], {}, (port) => ({
    ...NO_KEYS,
    AWS_ENDPOINT_URL: `http://localhost:${port}`,
    AWS_REGION: undefined,
    AWS_PROFILE: "b",
    AWS_CONFIG_FILE: fileWith("[profile b]\nregion=eu-west-3\naws_access_key_id=profile\naws_secret_access_key=s\n"),
  }));
  await store.get("k");
  expect(requests[0]?.url).toMatch(/^\/bucket\/p\/k/);
  expect(requests[0]?.headers.authorization).toMatch(/Credential=profile\/\d+\/eu-west-3\//);
});

test("a web identity is exchanged for credentials, also after a failure of that service", async () => {
  const credentials = ok(`<AssumeRoleWithWebIdentityResponse><AssumeRoleWithWebIdentityResult><Credentials>
    <AccessKeyId>role</AccessKeyId><SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken>
    </Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>`);
  const { store, requests } = await serve([reset, reset, reset, credentials, ok("x")], {}, () => ({
    ...NO_KEYS,
    AWS_ROLE_ARN: "arn:aws:iam::123456789012:role/backup",
    AWS_WEB_IDENTITY_TOKEN_FILE: fileWith("token"),
  }));
  expect(await store.get("k")).toEqual(X);
  expect(requests.at(-1)?.headers.authorization).toContain("Credential=role/");
});

test.for([
  [400, "ExpiredToken"],
  [403, "RequestTimeTooSkewed"],
] as const)("%i %s is retried, and is final only if no request has ever succeeded", async ([status, code]) => {
  const { store } = await serve([fail(status, code), ok("x"), fail(status, code)], { retryMs: 100 });
  expect(await store.get("k")).toEqual(X);
  await expect(store.get("k")).rejects.toThrow("SHERD_STORAGE_UNAVAILABLE");
  const wrong = await serve([fail(status, code)], { retryMs: 100 });
  await expect(wrong.store.get("k")).rejects.toThrow(/SHERD_STORAGE_REFUSED.*clock/);
});

test.for([
  [400, "ExpiredToken"],
  [403, "InvalidAccessKeyId"],
] as const)("a rotated credentials file is read again after %i %s", async ([status, code]) => {
  const profile = (key: string) => `[default]\naws_access_key_id=${key}\naws_secret_access_key=s\n`;
  const file = fileWith(profile("old"));
  const onlyNew: Reply = (response, requests) =>
    (requests.at(-1)?.headers.authorization?.includes("=new/") ? ok("x") : fail(status, code))(response, requests);
  const { store } = await serve([ok(), onlyNew], {}, () => ({ ...NO_KEYS, AWS_SHARED_CREDENTIALS_FILE: file }));
  await store.get("k");
  writeFileSync(file, profile("new"));
  expect(await store.get("k")).toEqual(X);
});

test("with a wrong clock, the time is corrected, and the request for a missing object is not repeated", async () => {
  const inYear =
    (year: number, reply: Reply): Reply =>
    (response, requests) =>
      reply(response.setHeader("date", new Date(Date.UTC(year, 5)).toUTCString()), requests);
  const { store, requests } = await serve([
    inYear(2001, fail(403, "AccessDenied")),
    inYear(2002, fail(404, "NoSuchKey")),
    ok(),
  ]);
  expect(await store.get("k")).toBeUndefined();
  expect(requests[1]?.headers["x-amz-date"]).toMatch(/^2001/);
});

const firstOfTwo = ok("x", { "content-range": "bytes 0-0/2" });

test.for([
  ["refuses UploadPartCopy", 1, [started, fail(400, "NotImplemented"), ok()]],
  ["does not confirm a copied part", 1, [started, ok("<CopyPartResult/>"), ok()]],
  ["refuses CopyObject", 2, [fail(501, "NotImplemented")]],
  ["makes a short copy", 2, [ok("<CopyObjectResult/>"), ok("x")]],
] as const)("an object is uploaded again if the store %s", async ([, partBytes, copying]) => {
  const { store, requests } = await serve([
    firstOfTwo,
    ok("", { "content-length": 2 }),
    ...copying,
    ok("xy"),
    ok(),
    firstOfTwo,
  ]);
  await store.copy("a", "b", partBytes);
  const headers = { "content-md5": createHash("md5").update("xy").digest("base64") };
  expect(requests.at(-2)).toMatchObject({ method: "PUT", url: "/bucket/p/b?x-id=PutObject", headers });
});

test("a copy fails if the second upload has the wrong size too", async () => {
  const { store } = await serve([firstOfTwo, ok(), fail(501, "NotImplemented"), ok("x")]);
  await expect(store.copy("a", "b")).rejects.toThrow("another size");
});
