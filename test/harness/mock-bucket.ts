/** A small S3 with the bucket `bucket`, and an HTTP proxy, both on loopback. They show what a real store cannot on demand. */
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type Server, type ServerResponse } from "node:http";
import { createServer as createTlsServer } from "node:https";
import { type AddressInfo, connect, type Socket } from "node:net";
import { buffer } from "node:stream/consumers";
import { onTestFinished } from "vitest";

async function listen(server: Server): Promise<number> {
  const sockets = new Set<Socket>();
  server.on("connection", (socket) => sockets.add(socket));
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

export class MockBucket {
  readonly objects: Map<string, Buffer> = new Map();
  /** The keys in Glacier. They can be listed and removed, but not read. */
  readonly glacier: Set<string> = new Set();
  /** The port from which each request came. */
  readonly sources: number[] = [];
  rolesAssumed = 0;

  /** Resolves to the port. */
  listen(tls?: { readonly cert: Buffer; readonly key: Buffer }): Promise<number> {
    const serve = (incoming: IncomingMessage, response: ServerResponse): void =>
      void buffer(incoming).then((body) => this.#serve(incoming, body, response));
    return listen(tls === undefined ? createServer(serve) : createTlsServer(tls, serve));
  }

  #serve({ method, url = "", headers, socket }: IncomingMessage, body: Buffer, response: ServerResponse): unknown {
    this.sources.push(socket.remotePort ?? 0);
    const { pathname, searchParams } = new URL(url, "http://127.0.0.1");
    const keyOf = (path: string): string => decodeURIComponent(path).replace(/^\/?bucket\/?/, "");
    const key = keyOf(pathname);
    const fail = (status: number, code: string) =>
      response.writeHead(status).end(`<Error><Code>${code}</Code><Message>No.</Message></Error>`);
    if (method === "POST") return response.end(this.#assumeRole());
    if (searchParams.has("list-type")) return response.end(this.#list(searchParams.get("prefix") ?? ""));
    if (method === "DELETE") {
      this.objects.delete(key);
      return response.writeHead(204).end();
    }
    if (method === "PUT") {
      const source = headers["x-amz-copy-source"] as string | undefined;
      this.objects.set(key, source === undefined ? body : (this.objects.get(keyOf(source)) as Buffer));
      return response.end(source && '<CopyObjectResult><ETag>"1"</ETag></CopyObjectResult>');
    }
    const bytes = this.objects.get(key);
    if (bytes === undefined) return fail(404, "NoSuchKey");
    if (method === "HEAD") return response.writeHead(200, { "content-length": bytes.length, etag: '"1"' }).end();
    if (this.glacier.has(key)) return fail(403, "InvalidObjectState");
    const [from = 0, to = bytes.length] = headers.range?.match(/\d+/g)?.map(Number) ?? [];
    const part = bytes.subarray(from, to + 1);
    const range = `bytes ${from}-${from + part.length - 1}/${bytes.length}`;
    return response.writeHead(206, { "content-range": range, etag: '"1"' }).end(part);
  }

  #list(prefix: string): string {
    const entries = [...this.objects.keys()]
      .filter((key) => key.startsWith(prefix))
      .sort()
      .map((key) => {
        const storageClass = `<StorageClass>${this.glacier.has(key) ? "GLACIER" : "STANDARD"}</StorageClass>`;
        return `<Contents><Key>${key}</Key><Size>${this.objects.get(key)?.length}</Size>${storageClass}</Contents>`;
      });
    return `<ListBucketResult><Name>bucket</Name><IsTruncated>false</IsTruncated>${entries.join("")}</ListBucketResult>`;
  }

  #assumeRole(): string {
    this.rolesAssumed += 1;
    const keys = "<AccessKeyId>a</AccessKeyId><SecretAccessKey>b</SecretAccessKey><SessionToken>c</SessionToken>";
    const credentials = `<Credentials>${keys}<Expiration>2100-01-01T00:00:00Z</Expiration></Credentials>`;
    const result = `<AssumeRoleWithWebIdentityResult>${credentials}</AssumeRoleWithWebIdentityResult>`;
    return `<AssumeRoleWithWebIdentityResponse>${result}</AssumeRoleWithWebIdentityResponse>`;
  }
}

/** Passes everything on to one loopback port, if the request has the credentials. */
export class MockHttpProxy {
  /** The ports from which it has connected to the target. */
  readonly sources: Set<number> = new Set();

  /** `credentials` is `USER:PASSWORD`. Resolves to the port. */
  listen(port: number, credentials: string): Promise<number> {
    const target = { host: "127.0.0.1", port };
    const isAllowed = ({ headers }: IncomingMessage): boolean =>
      headers["proxy-authorization"] === `Basic ${Buffer.from(credentials).toString("base64")}`;
    const open = (): Socket => {
      const socket = connect(target, () => this.sources.add(socket.localPort ?? 0));
      return socket;
    };
    const server = createServer((incoming, response) => {
      if (!isAllowed(incoming)) return void response.writeHead(407).end();
      const { pathname, search } = new URL(incoming.url ?? "");
      const options = { method: incoming.method, headers: incoming.headers, path: pathname + search };
      const onReply = (reply: IncomingMessage) => reply.pipe(response.writeHead(reply.statusCode ?? 0, reply.headers));
      incoming.pipe(request({ ...target, ...options, createConnection: open }, onReply));
    });
    server.on("connect", (incoming, client: Socket) => {
      if (!isAllowed(incoming)) return void client.end("HTTP/1.1 407 Proxy Authentication Required\r\n\r\n");
      const far = open();
      client.write("HTTP/1.1 200 OK\r\n\r\n");
      client.on("error", () => far.destroy()).pipe(far);
      far.on("error", () => client.destroy()).pipe(client);
    });
    return listen(server);
  }
}
