import { isUtf8 } from "node:buffer";
import { isIP } from "node:net";
import { checkServerIdentity } from "node:tls";
import { fileURLToPath } from "node:url";
import {
  type ChannelCredentials,
  Client,
  credentials,
  Metadata,
  type MethodDefinition,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { REQUEST_LIMITS, SherdError, utf8Bytes } from "../core/base/index.ts";
import { basicAuthorization, type Credentials, type TargetAddress } from "./address.ts";
import {
  DELETED_UNKNOWN,
  type KeyValueTarget,
  MISSING,
  type ReplyHandler,
  STORED,
  sentence,
  type TargetReply,
} from "./types.ts";

/** Longer than a node's wait for a leader (3 s) plus two elections. */
const CALL_TIMEOUT_MS = 15_000;
const CONNECT_TIMEOUT_MS = 3_000;
/** gRPC's default limit is 4 MiB, but a value can have 128 MiB. */
const MESSAGE_BYTES_MAX: number = REQUEST_LIMITS.commandBytesMax;

interface StringMessage {
  readonly Data: string;
}
interface KeyValuePair {
  readonly Key: string;
  readonly Value: string;
}
interface ValueReturn {
  readonly Success: boolean;
  readonly Exists: boolean;
  readonly Data: string;
}
interface Status {
  readonly Success: boolean;
  readonly Error: string;
}
interface Methods {
  readonly Get: MethodDefinition<StringMessage, ValueReturn>;
  readonly Put: MethodDefinition<KeyValuePair, Status>;
  readonly Delete: MethodDefinition<StringMessage, Status>;
}

/** The relative path is the same from src/remote and from dist/remote. */
const PROTO_FILE: string = fileURLToPath(new URL("../../proto/kvstore.proto", import.meta.url));
const HEALTH_FILE: string = fileURLToPath(new URL("../../proto/health.proto", import.meta.url));

export async function openGrpcTarget(address: TargetAddress): Promise<KeyValueTarget> {
  const definition = loadSync(PROTO_FILE, { keepCase: true, defaults: true });
  const host = address.host.includes(":") ? `[${address.host}]` : address.host;
  const client = new Client(`${host}:${address.port}`, credentialsFor(address), {
    ...(isIP(address.host) !== 0 && { "grpc.ssl_target_name_override": PLACEHOLDER_SERVER_NAME }),
    // Give each target its own connection, as if it were a separate client process.
    "grpc.use_local_subchannel_pool": 1,
    "grpc.max_receive_message_length": MESSAGE_BYTES_MAX,
    "grpc.max_send_message_length": MESSAGE_BYTES_MAX,
  });
  const cause = await new Promise<Error | undefined>((resolve) => {
    client.waitForReady(Date.now() + CONNECT_TIMEOUT_MS, resolve);
  });
  if (cause !== undefined) {
    client.close();
    throw new SherdError("SHERD_UNREACHABLE", `gRPC at ${host}:${address.port}: ${sentence(cause.message)}`, { cause });
  }
  const problem = address.announcedBy && (await identityProblem(client, address.announcedBy));
  if (problem) {
    client.close();
    const advice = "Name the gRPC port with --host and --port.";
    throw new SherdError("SHERD_UNREACHABLE", `gRPC at ${host}:${address.port}: ${sentence(problem)}`, { advice });
  }
  return new GrpcTarget(client, definition["KVStore"] as unknown as Methods, address.credentials);
}

async function identityProblem(client: Client, nodeId: string): Promise<string | undefined> {
  const { Check } = loadSync(HEALTH_FILE)["grpc.health.v1.Health"] as unknown as {
    Check: MethodDefinition<object, object>;
  };
  const error = await new Promise<ServiceError | null>((resolve) => {
    const [request, options] = [{ service: `sherd.member/${nodeId}` }, { deadline: Date.now() + CALL_TIMEOUT_MS }];
    client.makeUnaryRequest(Check.path, Check.requestSerialize, Check.responseDeserialize, request, options, resolve);
  });
  return error?.code === status.NOT_FOUND
    ? "the cluster announces this address, but another cluster replies there"
    : error?.message;
}

/** A placeholder for SNI. gRPC would send the IP address as the server name, which TLS does not allow. */
const PLACEHOLDER_SERVER_NAME = "sherd.invalid";

function credentialsFor({ host, tls }: TargetAddress): ChannelCredentials {
  if (tls === undefined) return credentials.createInsecure();
  return credentials.createSsl(tls.ca ?? null, tls.key ?? null, tls.cert ?? null, {
    checkServerIdentity: (_name, cert) => checkServerIdentity(host, cert),
  });
}

class GrpcTarget implements KeyValueTarget {
  readonly route = "through this one node";
  readonly #client: Client;
  readonly #methods: Methods;
  readonly #metadata: Metadata = new Metadata();

  constructor(client: Client, methods: Methods, credentials: Credentials | undefined) {
    if (credentials !== undefined) this.#metadata.set("authorization", basicAuthorization(credentials));
    this.#client = client;
    this.#methods = methods;
  }

  put(key: Uint8Array, value: Uint8Array, done: ReplyHandler): void {
    const keyText = utf8Strict(key);
    const valueText = utf8Strict(value);
    if (keyText === undefined || valueText === undefined) {
      refuse(done);
      return;
    }
    this.#call(this.#methods.Put, { Key: keyText, Value: valueText }, done, (reply) =>
      reply.Success ? STORED : refused(reply.Error),
    );
  }

  get(key: Uint8Array, done: ReplyHandler): void {
    const keyText = utf8Strict(key);
    if (keyText === undefined) {
      refuse(done);
      return;
    }
    this.#call(this.#methods.Get, { Data: keyText }, done, (reply) => {
      if (!reply.Success) return refused(reply.Data);
      return reply.Exists ? { type: "value", bytes: utf8Bytes(reply.Data) } : MISSING;
    });
  }

  delete(key: Uint8Array, done: ReplyHandler): void {
    const keyText = utf8Strict(key);
    if (keyText === undefined) {
      refuse(done);
      return;
    }
    this.#call(this.#methods.Delete, { Data: keyText }, done, (reply) =>
      reply.Success ? DELETED_UNKNOWN : refused(reply.Error),
    );
  }

  close(): void {
    this.#client.close();
  }

  #call<Request, Reply>(
    method: MethodDefinition<Request, Reply>,
    request: Request,
    done: ReplyHandler,
    read: (reply: Reply) => TargetReply,
  ): void {
    this.#client.makeUnaryRequest(
      method.path,
      method.requestSerialize,
      method.responseDeserialize,
      request,
      this.#metadata,
      { deadline: Date.now() + CALL_TIMEOUT_MS },
      (error: ServiceError | null, reply?: Reply) => {
        if (error !== null) done({ type: "failed", kind: status[error.code], text: error.message });
        else done(read(reply as Reply));
      },
    );
  }
}

/** Returns undefined if the bytes are not UTF-8, because a gRPC string could not preserve them. */
function utf8Strict(bytes: Uint8Array): string | undefined {
  return isUtf8(bytes) ? Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("utf8") : undefined;
}

function refuse(done: ReplyHandler): void {
  const answer: TargetReply = {
    type: "failed",
    kind: "NOT_UTF8",
    text: "This gRPC service accepts only text, and the key or value is not UTF-8. Use --protocol resp.",
  };
  queueMicrotask(() => done(answer));
}

/** Converts an error of the service, which is "ERROR: " followed by the text of the RESP error. */
function refused(text: string): TargetReply {
  const message = text.startsWith("ERROR: ") ? text.slice("ERROR: ".length) : text;
  const kind = /^[A-Z]{2,}(?= |$)/.exec(message)?.[0] ?? "ERROR";
  return { type: "failed", kind, text: message };
}
