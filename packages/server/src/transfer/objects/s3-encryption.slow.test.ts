import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import type { AddressInfo } from "node:net";
import { buffer } from "node:stream/consumers";
import { expect, onTestFinished, test, vi } from "vitest";
import { openBucket } from "./open.ts";
import { encryptionOf } from "./s3-encryption.ts";
import { bytesOfPart } from "./s3-upload.ts";
import { awsEnvironment } from "./testing/environment.ts";

const [METHOD, KEY] = ["AWS_S3_SERVER_SIDE_ENCRYPTION", "AWS_S3_SSE_KMS_KEY_ID"];
const ARN = "arn:aws:kms:us-east-1:111122223333:key/1234";

type Answer = readonly [status: number, body?: string | Buffer | undefined, headers?: Record<string, string>];
const error = (status: number, code: string): Answer => [status, `<Error><Code>${code}</Code></Error>`];

/** A bucket whose policy demands these values of the two headers. As with KMS, no ETag is the MD5 of its object. */
class EncryptedBucket {
  readonly objects: Map<string, Buffer> = new Map();
  readonly denied: string[] = [];
  readonly #policy: readonly (string | undefined)[];
  readonly #etag = `"${randomUUID()}"`;
  readonly #parts: Buffer[] = [];

  constructor(method: string, key?: string) {
    this.#policy = [method, key];
  }

  answer({ method, url = "", headers }: IncomingMessage, body: Buffer): Answer {
    const { pathname: path, searchParams: query } = new URL(url, "http://127.0.0.1");
    const given = [headers["x-amz-server-side-encryption"], headers["x-amz-server-side-encryption-aws-kms-key-id"]];
    const creates = query.has("uploads") || (method === "PUT" && !query.has("uploadId"));
    if (given.some((value, at) => value !== (creates ? this.#policy[at] : undefined))) {
      this.denied.push(`${method} ${url}`);
      return creates ? error(403, "AccessDenied") : error(400, "InvalidArgument");
    }
    if (query.has("uploads")) return [200, "<Result><UploadId>u</UploadId></Result>"];
    if (method === "POST") {
      this.objects.set(path, Buffer.concat(this.#parts.splice(0)));
      return [200, "<CompleteMultipartUploadResult></CompleteMultipartUploadResult>"];
    }
    if (method !== "PUT") return this.#read(this.objects.get(path) as Buffer, headers.range);
    if (headers["if-none-match"] === "*" && this.objects.has(path)) return error(412, "PreconditionFailed");
    const source = this.objects.get(`/${headers["x-amz-copy-source"] as string}`);
    const bytes = source === undefined ? body : rangeOf(source, headers["x-amz-copy-source-range"] as string).bytes;
    if (query.has("uploadId")) this.#parts.push(bytes);
    else this.objects.set(path, bytes);
    return [200, source && `<Result><ETag>${this.#etag}</ETag></Result>`, { etag: this.#etag }];
  }

  #read(object: Buffer, range: string | undefined): Answer {
    const { bytes, text } = rangeOf(object, range);
    return [200, bytes, { etag: this.#etag, "content-length": `${bytes.length}`, "content-range": text }];
  }
}

function rangeOf(object: Buffer, range = ""): { bytes: Buffer; text: string } {
  const [from = 0, to = object.length] = range.match(/\d+/g)?.map(Number) ?? [];
  const bytes = object.subarray(from, to + 1);
  return { bytes, text: `bytes ${from}-${from + bytes.length - 1}/${object.length}` };
}

async function open(bucket: Pick<EncryptedBucket, "answer">, variables: Record<string, string>) {
  const server = createServer((request, response) => {
    void buffer(request).then((received) => {
      const [status, body, headers] = bucket.answer(request, received);
      response.writeHead(status, headers).end(body);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const environment = { ...awsEnvironment((server.address() as AddressInfo).port), ...variables };
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value);
  const store = await openBucket("bucket");
  onTestFinished(() => {
    store.close();
    server.close().closeAllConnections();
    vi.unstubAllEnvs();
  });
  return store;
}

test.each([
  [{ [METHOD]: "AES256" }, new EncryptedBucket("AES256")],
  [{ [KEY]: ARN }, new EncryptedBucket("aws:kms", ARN)],
])("with %j, every way to create an object satisfies the policy", async (variables, bucket) => {
  const store = await open(bucket, variables);
  const large = Buffer.alloc(bytesOfPart(1) + 1, "large");
  await store.put("plain", Buffer.from("some text"));
  expect(await store.create("conditional", Buffer.from("x"))).toBe(true);
  await store.put("multipart", large);
  await store.copy("plain", "copy");
  await store.copy("plain", "multipart-copy", 4);
  expect(bucket.denied).toEqual([]);
  expect((await buffer(store.read("multipart"))).equals(large)).toBe(true);
  for (const name of ["copy", "multipart-copy"]) expect(String(await store.get(name))).toBe("some text");
});

test.each([
  [{}, `demands encryption, set ${METHOD}`],
  [{ [KEY]: "another" }, "kms:GenerateDataKey"],
])("with %j, a denied write has the advice %j", async (variables, advice) => {
  const store = await open(new EncryptedBucket("aws:kms", ARN), variables);
  const refusal = { code: "SHERD_STORAGE_REFUSED", advice: expect.stringContaining(advice) };
  await expect(store.put("plain", Buffer.from("x"))).rejects.toMatchObject(refusal);
  await expect(store.create("conditional", Buffer.from("x"))).rejects.toMatchObject(refusal);
  await expect(store.put("multipart", Buffer.alloc(bytesOfPart(1)))).rejects.toMatchObject(refusal);
});

test("a key that KMS refuses has the advice on keys", async () => {
  const store = await open({ answer: () => error(400, "KMS.DisabledException") }, { [KEY]: ARN });
  await expect(store.put("plain", Buffer.from("x"))).rejects.toThrow("The key must be enabled");
});

test.each([
  [{ [METHOD]: "aes256" }, /"aes256".* one of AES256, aws:kms/],
  [{ [METHOD]: "AES256", [KEY]: ARN }, /AES256 uses no KMS key/],
  [{ [KEY]: `${ARN}\n` }, /a line break/],
])("%j is refused", (variables, message) => {
  expect(() => encryptionOf(variables)).toThrow(message);
});
