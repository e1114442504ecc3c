import { fileURLToPath } from "node:url";
import {
  type CallOptions,
  Client,
  type ClientReadableStream,
  credentials,
  Metadata,
  type ServiceDefinition,
} from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";

const PROTO = fileURLToPath(new URL("../../../../proto/sherd.proto", import.meta.url));
const SERVICES = loadSync(PROTO, { keepCase: true, defaults: true, longs: String });

/** A message with the field names of the .proto file. */
export type Message = Readonly<Record<string, unknown>>;

export interface Options extends CallOptions {
  readonly metadata?: Readonly<Record<string, string>>;
}

/** A client of `sherd.v1` that is built only from the .proto file, like a third-party client. */
export class SherdClient {
  readonly #client: Client;

  constructor(address: string) {
    this.#client = new Client(address, credentials.createInsecure(), { "grpc.max_receive_message_length": 9 << 20 });
  }

  /** Calls the method `name` of `sherd.v1.Store`. */
  call<Reply = Message>(name: string, message: Message, { metadata = {}, ...options }: Options = {}): Promise<Reply> {
    const { path, requestSerialize, responseDeserialize } = method("Store", name);
    return new Promise((resolve, reject) => {
      this.#client.makeUnaryRequest(
        path,
        requestSerialize,
        responseDeserialize,
        message,
        metadataOf(metadata),
        options,
        (error, reply) => (error === null ? resolve(reply as Reply) : reject(error)),
      );
    });
  }

  /** Opens a stream of a service in `sherd.v1`. */
  stream<Reply = Message>(
    service: string,
    name: string,
    message: Message,
    { metadata = {}, ...options }: Options = {},
  ): ClientReadableStream<Reply> {
    const { path, requestSerialize, responseDeserialize } = method(service, name);
    return this.#client.makeServerStreamRequest(
      path,
      requestSerialize,
      responseDeserialize,
      message,
      metadataOf(metadata),
      options,
    ) as ClientReadableStream<Reply>;
  }

  close(): void {
    this.#client.close();
  }
}

const method = (service: string, name: string) =>
  (SERVICES[`sherd.v1.${service}`] as ServiceDefinition)[name] as ServiceDefinition[string];

function metadataOf(fields: Readonly<Record<string, string>>): Metadata {
  const metadata = new Metadata();
  for (const [name, value] of Object.entries(fields)) metadata.set(name, value);
  return metadata;
}
